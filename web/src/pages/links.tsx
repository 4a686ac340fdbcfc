// The links of this site, and their conflicts.
import { type ReactElement, useState } from "react";
import { readKey } from "../keys/records";
import { hasStatus, post, request, url } from "../lib/api";
import { type Bytes, EMPTY, member } from "../lib/bytes";
import { commandLine, duration, sentence } from "../lib/format";
import { useLoad, usePoll } from "../lib/resource";
import { setParameters, useRoute } from "../lib/router";
import { lacks, useCaller } from "../lib/session";
import { type Action, ActionButton, type Entered, GuardedButton } from "../ui/action";
import { Dialog, Empty, Loaded, Panel } from "../ui/layout";
import { Table } from "../ui/table";
import { Amount, ByteText, KeyLink, Mark, Prose, Time } from "../ui/text";
import { type Flow, FlowTable, lacksRead } from "./flows";

interface Link extends Flow {
  site: string;
  direction: "both" | "pull" | "push";
  owned: boolean;
  last_contact_seconds?: number;
  ordered?: boolean;
  /** Only on the copy of an ordered link. Its lag is then the age of its data. */
  consistent?: boolean;
}

interface Write {
  site: string;
  time_ms: number;
  type: "put" | "delete";
}

interface Conflict {
  winner: "local" | "remote";
  local: Write;
  remote: Write;
  local_revision: number;
  count: number;
}

interface ConflictPage {
  conflicts: Conflict[];
  cursor?: string;
}

const PAGE_ROWS = 100;
const VALUE_BYTES_MAX = 2000;
const DIRECTIONS = { both: "both ways with", pull: "from", push: "to" };

const pathOf = (link: Link): string => `v1/links/${encodeURIComponent(link.name)}`;

function linkAction(link: Link, verb: string, text: string): Action {
  const step = verb.toLowerCase();
  return {
    title: `${verb} the link ${link.name}`,
    text,
    command: () => commandLine("kvstore", "link", step, link.name),
    submitLabel: verb,
    run: () => post(`${pathOf(link)}/${step}`).then(() => undefined),
  };
}

const pauseAction = (link: Link): Action =>
  linkAction(link, "Pause", "No changes cross until you resume it. After a long pause it must rejoin.");

const resumeAction = (link: Link): Action => linkAction(link, "Resume", "The changes that have waited cross now.");

function rejoinAction(link: Link): Action {
  const ways = new Map([
    ["An outage: send the unsent changes", ""],
    [`This site was set back: discard what site ${link.site} lacks`, "take_remote"],
    [`This site was restored to revert a mistake: discard what only site ${link.site} has`, "take_local"],
    [`Site ${link.site} was set back: keep the newest of both`, "send_all"],
  ]);
  const optionOf = (entered: Entered): string | undefined => ways.get(entered("cause")) || undefined;
  const isTwoWay = link.direction === "both";
  const text = isTwoWay
    ? "Both sites become equal again. The cause decides whose data counts."
    : "The copy becomes equal to its source again.";
  return {
    ...linkAction(link, "Rejoin", text),
    fields: isTwoWay ? [{ name: "cause", label: "Cause", options: [...ways.keys()] }] : [],
    confirmation: link.name,
    command: (entered) =>
      commandLine("kvstore", "link", "rejoin", link.name, optionOf(entered)?.replace(/(.*)_/, "--$1-")),
    run: (entered) => {
      const option = optionOf(entered);
      return post(`${pathOf(link)}/rejoin`, option ? { [option]: true } : {}).then(() => undefined);
    },
  };
}

const dropAction = (link: Link): Action => ({
  ...linkAction(
    link,
    "Drop",
    "Both sites keep their keys, and a read-only copy becomes writable. Changes that have not crossed yet never will.",
  ),
  confirmation: link.name,
  run: async () => {
    const dropped = await request<Dropped>(pathOf(link), { method: "DELETE" });
    return (dropped.warning || dropped.consistent) && <DropResult {...dropped} />;
  },
});

interface Dropped {
  warning?: string;
  consistent?: boolean;
  lag_seconds?: number;
}

function DropResult({ warning, consistent, lag_seconds: age = 0 }: Dropped): ReactElement {
  return (
    <>
      {consistent && <p>The data of this copy is consistent, and {duration(age * 1000)} old.</p>}
      {warning && (
        <p>
          <Mark level="warning">{consistent === false ? "Incomplete." : "Dropped only here."}</Mark>{" "}
          <Prose text={sentence(warning)} />
        </p>
      )}
    </>
  );
}

function LinkButtons({ link }: { link: Link }): ReactElement {
  const caller = useCaller();
  const isStopped = link.state === "needs-rejoin";
  const offers: [string, (link: Link) => Action, boolean][] = [
    ["Rejoin…", rejoinAction, link.owned && isStopped],
    ["Resume…", resumeAction, link.state === "paused"],
    ["Pause…", pauseAction, link.owned && !isStopped && link.state !== "paused"],
    ["Drop…", dropAction, true],
  ];
  return (
    <>
      {link.direction === "both" && (
        <GuardedButton
          className="quiet"
          lacks={lacksRead(caller, link)}
          onClick={() => setParameters({ conflicts: link.name }, true)}
        >
          Conflicts
        </GuardedButton>
      )}
      {offers.map(
        ([label, action, isOffered]) =>
          isOffered && (
            <ActionButton key={label} className="quiet" lacks={lacks(caller, "operate")} action={() => action(link)}>
              {label}
            </ActionButton>
          ),
      )}
    </>
  );
}

function WriteText({ write }: { write: Write }): ReactElement {
  return (
    <>
      {write.type} on site {write.site} at <Time ms={write.time_ms} />
    </>
  );
}

/** The value of a lost write, which is read from the history on request. */
function LostValue(props: { keyspace: string; name: Bytes; revision: number }): ReactElement {
  const { keyspace, name, revision } = props;
  const [isWanted, setWanted] = useState(false);
  const value = useLoad(isWanted ? String(revision) : null, (signal) =>
    readKey({ keyspace, key: name }, { revision, value_bytes_max: VALUE_BYTES_MAX + 1 }, signal).catch(
      (error: unknown) => {
        if (hasStatus(error, 410)) {
          return null;
        }
        throw error;
      },
    ),
  );
  return isWanted ? (
    <Loaded from={value}>
      {(record) => (record ? <ByteText bytes={record.bytes} limit={VALUE_BYTES_MAX} /> : "no longer in the history")}
    </Loaded>
  ) : (
    <button type="button" className="quiet" onClick={() => setWanted(true)}>
      Show
    </button>
  );
}

function ConflictTable({ keyspace, conflicts }: { keyspace: string; conflicts: Conflict[] }): ReactElement {
  const keyOf = (conflict: Conflict): Bytes => member(conflict, "key") ?? EMPTY;
  const loserOf = (conflict: Conflict): Write => (conflict.winner === "local" ? conflict.remote : conflict.local);
  const lostValue = (conflict: Conflict): ReactElement | string =>
    loserOf(conflict).type === "delete" ? (
      "–"
    ) : conflict.winner === "local" ? (
      `on site ${conflict.remote.site}`
    ) : (
      <LostValue keyspace={keyspace} name={keyOf(conflict)} revision={conflict.local_revision} />
    );
  return (
    <Table
      label="Conflicts"
      rows={conflicts}
      idOf={keyOf}
      columns={[
        { title: "Key", kind: "wide", cell: (conflict) => <KeyLink keyspace={keyspace} name={keyOf(conflict)} /> },
        { title: "Won", cell: (conflict) => <WriteText write={conflict[conflict.winner]} /> },
        { title: "Lost", cell: (conflict) => <WriteText write={loserOf(conflict)} /> },
        { title: "Lost value", kind: "wide", cell: lostValue },
        { title: "Conflicts", kind: "number", cell: (conflict) => conflict.count },
      ]}
    />
  );
}

/** The server searches the link's keys for a limited time, so a page can be empty although more follow. */
function Conflicts({ link }: { link: Link }): ReactElement {
  const [cursor, setCursor] = useState<string>();
  const target = url(`${pathOf(link)}/conflicts`, { limit: PAGE_ROWS, cursor });
  const page = useLoad(target, (signal) => request<ConflictPage>(target, { signal }));
  const none = cursor || page.data?.cursor ? "This part of the keys has no conflicts." : "There are no conflicts.";
  return (
    <Dialog title={`Conflicts of the link ${link.name}`} isWide onClose={() => setParameters({ conflicts: undefined })}>
      <p className="muted">Keys at which a write of this site has met a concurrent write. The later one has won.</p>
      <Loaded from={page}>
        {({ conflicts }) =>
          conflicts.length > 0 ? (
            <ConflictTable keyspace={link.keyspace} conflicts={conflicts} />
          ) : (
            <Empty>{none}</Empty>
          )
        }
      </Loaded>
      <div className="buttons">
        <button type="button" onClick={cursor ? () => setCursor(undefined) : page.reload}>
          {cursor ? "First page" : "Refresh"}
        </button>
        {page.data?.cursor && (
          <button type="button" onClick={() => setCursor(page.data?.cursor)}>
            Next page
          </button>
        )}
      </div>
    </Dialog>
  );
}

function Consistency({ link }: { link: Link }): ReactElement {
  if (link.consistent === undefined) {
    return <>{link.ordered ? "in order" : "key by key"}</>;
  }
  return link.consistent ? <>in order, consistent</> : <Mark level="warning">in order, incomplete</Mark>;
}

function LinkTable({ links, stale }: { links: Link[]; stale: boolean }): ReactElement {
  const ifKnown = (isKnown: boolean, shown: ReactElement | string): ReactElement | string =>
    isKnown ? shown : <span className="muted">–</span>;
  return (
    <FlowTable
      noun="Link"
      flows={links}
      isStale={stale}
      otherEnd={{
        title: "Copies",
        cell: (link) => (
          <>
            {DIRECTIONS[link.direction]} site {link.site}
            {!link.owned && <span className="muted">, which owns the link</span>}
            <div className="muted">
              <Consistency link={link} />
            </div>
          </>
        ),
      }}
      buttons={(link) => <LinkButtons link={link} />}
      measures={[
        {
          title: "Lag",
          kind: "number",
          // A site that only receives knows its lag only if the link is ordered.
          cell: (link) => ifKnown(link.direction !== "pull" || !!link.ordered, duration(link.lag_seconds * 1000)),
        },
        {
          title: "Held history",
          kind: "number",
          cell: (link) => ifKnown(link.direction !== "pull", <Amount value={link.held_bytes} unit="bytes" />),
        },
        {
          title: "Last contact",
          kind: "number",
          cell: ({ last_contact_seconds: age }) => (age === undefined ? "never" : `${duration(age * 1000)} ago`),
        },
      ]}
    />
  );
}

export function Links(): ReactElement {
  const list = usePoll<{ site: string; links: Link[]; stale: boolean }>("v1/links");
  const { conflicts } = useRoute().parameters;
  const selected = list.data?.links.find((link) => link.name === conflicts);
  const site = list.data?.site;
  const create = "kvstore link create us --to https://us.example:8080 --direction both --prefix cart:";
  return (
    <Panel title="Links to other sites" tools={site && <span className="muted">This site is {site}</span>}>
      <Loaded from={list}>
        {(data) =>
          data.links.length > 0 ? (
            <LinkTable {...data} />
          ) : (
            <Empty command={site ? create : `kvstore site set eu && ${create}`}>
              There are no links. A link copies a prefix to or from another region or an edge node, one way or both.
              Each of the two sites needs a name.
            </Empty>
          )
        }
      </Loaded>
      {selected && <Conflicts key={selected.name} link={selected} />}
    </Panel>
  );
}
