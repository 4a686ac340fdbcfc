// The SQL box, with the result and the keyspace's tables below it.
import { type ReactElement, useEffect, useRef, useState } from "react";
import { setParameters, useRoute } from "../lib/router";
import { Panel } from "../ui/layout";
import { QueryResult, type Run } from "./result";
import { Tables } from "./tables";

export function QueryEditor({ keyspace }: { keyspace: string }): ReactElement {
  // A query may read every key, so one in the address is not run.
  const shared = useRoute().parameters.sql ?? "";
  const [sql, setSql] = useState(shared);
  const [run, setRun] = useState<Run & { number: number }>();
  const box = useRef<HTMLTextAreaElement>(null);
  useEffect(() => setSql(shared), [shared]);

  const isEmpty = sql.trim() === "";
  const start = (explain: boolean): void => {
    setParameters({ sql });
    setRun({ keyspace, sql, explain, number: (run?.number ?? 0) + 1 });
  };
  const selectFrom = (table: string): void => {
    setSql(`select * from "${table}"`);
    box.current?.focus();
  };
  return (
    <>
      <Panel title="Query">
        <textarea
          ref={box}
          aria-label="SQL"
          className="value"
          rows={4}
          spellCheck={false}
          autoCapitalize="none"
          placeholder={'select key, _size from "*" order by _size desc limit 10'}
          value={sql}
          onChange={(event) => setSql(event.target.value)}
          onKeyDown={(event) => {
            if (event.key === "Enter" && (event.ctrlKey || event.metaKey) && !isEmpty) {
              event.preventDefault();
              start(false);
            }
          }}
        />
        <div className="tools">
          <button type="button" className="primary" disabled={isEmpty} title="Ctrl-Enter" onClick={() => start(false)}>
            Run
          </button>
          <button type="button" disabled={isEmpty} onClick={() => start(true)}>
            Explain
          </button>
        </div>
      </Panel>
      {run && <QueryResult key={run.number} run={run} />}
      <Tables keyspace={keyspace} onSelect={selectFrom} />
    </>
  );
}
