// What the lists of feeds and of links share.
import { type ReactElement, useState } from "react";
import { member } from "../lib/bytes";
import { counted, sentence } from "../lib/format";
import { type Caller, lacksOnKeys } from "../lib/session";
import { type Column, Table } from "../ui/table";
import { ByteText, type Level, Mark, Prose } from "../ui/text";

/** A feed or a link. It has a prefix only if the caller may list it. */
export interface Flow {
  name: string;
  state: string;
  keyspace: string;
  lag_seconds: number;
  held_bytes: number;
  last_error?: string;
}

const ROWS_MAX = 50;
const LEVELS: Record<string, Level> = {
  active: "healthy",
  copying: "healthy",
  failing: "warning",
  retrying: "warning",
  "clock-ahead": "warning",
  lost: "problem",
  "needs-rejoin": "problem",
};
const RANKS: Record<Level, number> = { problem: 0, warning: 1, note: 2, healthy: 3 };

const levelOf = (flow: Flow): Level => LEVELS[flow.state] ?? "note";

export function lacksRead(caller: Caller, flow: Flow): "read" | undefined {
  const prefix = member(flow, "prefix");
  // The caller's permissions cover only the keyspaces that exist, and a feed outlasts its keyspace.
  const isKnown = Object.hasOwn(caller.keyspaces ?? {}, flow.keyspace);
  return prefix === undefined || (isKnown && lacksOnKeys(caller, "read", flow.keyspace, prefix)) ? "read" : undefined;
}

function FlowKeys({ flow }: { flow: Flow }): ReactElement {
  const prefix = member(flow, "prefix");
  return (
    <>
      {prefix ? (
        <>
          <ByteText bytes={prefix} limit={24} />*
        </>
      ) : prefix === undefined ? (
        "hidden"
      ) : (
        "all"
      )}{" "}
      <span className="muted">in {flow.keyspace}</span>
    </>
  );
}

interface FlowTableProps<T> {
  noun: "Feed" | "Link";
  flows: T[];
  isStale: boolean;
  /** They follow the state, so that a narrow screen shows them first. */
  measures: Column<T>[];
  otherEnd: Column<T>;
  buttons: (flow: T) => ReactElement;
}

/** Those in trouble come first. A hub may have thousands of links, so a long list is cut and can be searched. */
export function FlowTable<T extends Flow>(props: FlowTableProps<T>): ReactElement {
  const { noun, flows, isStale, measures, otherEnd, buttons } = props;
  const [search, setSearch] = useState("");
  const found = flows
    .filter((flow) => flow.name.toLowerCase().includes(search.trim().toLowerCase()))
    .sort((one, other) => RANKS[levelOf(one)] - RANKS[levelOf(other)]);
  const shown = found.slice(0, ROWS_MAX);
  const searchLabel = `Find a ${noun.toLowerCase()}`;
  return (
    <>
      {isStale && (
        <p className="notice">
          <Mark level="warning">Possibly out of date.</Mark> The cluster has not confirmed this list.
        </p>
      )}
      {(flows.length > ROWS_MAX || search) && (
        <p className="tools">
          <input
            aria-label={searchLabel}
            placeholder={searchLabel}
            value={search}
            onChange={(event) => setSearch(event.target.value)}
          />
          <span className="muted">
            Showing {shown.length} of {counted(flows.length, noun.toLowerCase())}
          </span>
        </p>
      )}
      <Table
        label={`${noun}s`}
        rows={shown}
        idOf={(flow) => flow.name}
        columns={[
          { title: noun, cell: (flow) => flow.name },
          { title: "State", cell: (flow) => <Mark level={levelOf(flow)}>{flow.state}</Mark> },
          ...measures,
          { title: "Keys", cell: (flow) => <FlowKeys flow={flow} /> },
          otherEnd,
          { title: "Actions", kind: "buttons", cell: (flow) => <span className="one-line">{buttons(flow)}</span> },
        ]}
      />
      {shown.some((flow) => flow.last_error) && (
        <ul aria-label={`Last errors of ${noun.toLowerCase()}s`}>
          {shown.map(
            (flow) =>
              flow.last_error && (
                <li key={flow.name}>
                  <p>
                    <Mark level={levelOf(flow)}>{flow.name}:</Mark> <Prose text={sentence(flow.last_error)} />
                  </p>
                </li>
              ),
          )}
        </ul>
      )}
    </>
  );
}
