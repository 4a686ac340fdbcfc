import type { ReactElement } from "react";
import { url } from "../lib/api";
import { member } from "../lib/bytes";
import { commandLine, counted, flag } from "../lib/format";
import { usePoll } from "../lib/resource";
import { Empty, Loaded, Panel } from "../ui/layout";
import { Table } from "../ui/table";
import { ByteText, Mark } from "../ui/text";

interface Index {
  name: string;
  table: string;
  fields: string[];
  state: "ready" | "building" | "unknown";
  /** The counts are absent if the caller may not know them. */
  shards?: number;
  shards_ready?: number;
  keys_built?: number;
}

interface TableDefinition {
  name: string;
  schema_text?: string;
  indexes: Index[];
}

const TABLES_POLL_MS = 5000;

function IndexState({ index: { state, shards, shards_ready, keys_built } }: { index: Index }): ReactElement {
  if (state !== "building") {
    return state === "ready" ? (
      <Mark level="healthy">ready</Mark>
    ) : (
      <Mark level="warning">unknown: a shard did not respond</Mark>
    );
  }
  return (
    <Mark level="note">
      building
      {shards !== undefined &&
        `: ${shards_ready ?? 0} of ${counted(shards, "shard")} ready, ${counted(keys_built ?? 0, "key")} so far`}
    </Mark>
  );
}

function Prefix({ table }: { table: TableDefinition }): ReactElement {
  const prefix = member(table, "prefix");
  return prefix ? <ByteText bytes={prefix} /> : <span className="muted">all keys</span>;
}

export function Tables({ keyspace, onSelect }: { keyspace: string; onSelect: (table: string) => void }): ReactElement {
  const list = usePoll<{ tables: TableDefinition[] }>(url("v1/tables", { keyspace, states: true }), TABLES_POLL_MS);
  const indexes = list.data?.tables.flatMap((table) => table.indexes) ?? [];
  const where = flag("--keyspace", keyspace === "default" ? undefined : keyspace);
  return (
    <div className="columns">
      <Panel title="Tables">
        <Loaded from={list}>
          {({ tables }) =>
            tables.length === 0 ? (
              <Empty command={commandLine("kvstore", "table", "create", "orders", "--prefix", "order:", ...where)}>
                This keyspace has no tables. A query can also read a key prefix, as in <code>from "order:*"</code>. This
                command creates a table:
              </Empty>
            ) : (
              <Table
                label="Tables"
                rows={tables}
                idOf={({ name }) => name}
                columns={[
                  { title: "Name", cell: ({ name }) => name },
                  { title: "Prefix", kind: "wide", cell: (table) => <Prefix table={table} /> },
                  { title: "Schema", cell: (table) => (table.schema_text === undefined ? "no" : "yes") },
                  {
                    title: "Actions",
                    kind: "buttons",
                    cell: ({ name }) => (
                      <button type="button" onClick={() => onSelect(name)}>
                        Query
                      </button>
                    ),
                  },
                ]}
              />
            )
          }
        </Loaded>
      </Panel>
      {indexes.length > 0 && (
        <Panel title="Indexes">
          <Table
            label="Indexes"
            rows={indexes}
            columns={[
              { title: "Table", cell: (index) => index.table },
              { title: "Name", cell: (index) => index.name },
              { title: "Fields", kind: "wide", cell: (index) => index.fields.join(", ") },
              { title: "State", kind: "wide", cell: (index) => <IndexState index={index} /> },
            ]}
          />
        </Panel>
      )}
    </div>
  );
}
