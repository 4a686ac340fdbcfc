import type { ReactElement } from "react";
import { post } from "../lib/api";
import { commandLine, counted } from "../lib/format";
import { usePoll } from "../lib/resource";
import { lacks, useCaller } from "../lib/session";
import { type Action, ActionButton } from "../ui/action";
import { Loaded, Panel } from "../ui/layout";
import { Table } from "../ui/table";
import { Amount, type Level, Mark } from "../ui/text";

interface RingFacts {
  parts: number;
  moving_parts: number;
  differing_parts: number;
  nodes: { name: string; state: string; parts: number; rows: number; hints: Record<string, number> }[];
}

const LEVELS: Record<string, Level> = { up: "healthy", filling: "note", leaving: "note" };

/** A quorum keyspace, which has partitions instead of shards. */
export function Ring({ keyspace }: { keyspace: string }): ReactElement {
  const path = `v1/rings/${encodeURIComponent(keyspace)}`;
  const ring = usePoll<RingFacts>(path, 10_000);
  const repair = (): Action => ({
    title: `Repair ${keyspace}`,
    text: "All replicas compare their rows now. They also do this by themselves every few seconds.",
    command: () => commandLine("kvstore", "repair", keyspace),
    submitLabel: "Repair",
    run: async () => (
      <p>Repaired {counted((await post<{ repaired_rows: number }>(`${path}/repair`)).repaired_rows, "row")}.</p>
    ),
  });
  return (
    <Panel
      title={`Ring of ${keyspace}`}
      tools={
        <ActionButton lacks={lacks(useCaller(), "operate")} action={repair}>
          Repair…
        </ActionButton>
      }
    >
      <Loaded from={ring}>
        {({ parts, moving_parts, differing_parts, nodes }) => (
          <>
            <p className="muted">
              {counted(parts, "partition")}: {moving_parts} moving, {differing_parts} not confirmed in sync.
            </p>
            <Table
              label={`Ring of ${keyspace}`}
              rows={nodes}
              columns={[
                { title: "Node", cell: (node) => node.name },
                { title: "State", cell: ({ state }) => <Mark level={LEVELS[state] ?? "warning"}>{state}</Mark> },
                { title: "Partitions", kind: "number", cell: (node) => <Amount value={node.parts} /> },
                { title: "Rows", kind: "number", cell: (node) => <Amount value={node.rows} /> },
                {
                  title: "Hints",
                  kind: "number",
                  cell: ({ hints }) => <Amount value={Object.values(hints).reduce((a, b) => a + b, 0)} />,
                },
              ]}
            />
          </>
        )}
      </Loaded>
    </Panel>
  );
}
