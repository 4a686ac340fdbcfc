// The SQL box, with the result and the keyspace's tables below it.
import { type ReactElement, useEffect, useRef, useState } from "react";
import { setParameters, useRoute } from "../lib/router";
import { Panel } from "../ui/layout";
import { QueryResult, type Run } from "./result";
import { Tables } from "./tables";

/** They work in any keyspace. */
const EXAMPLES = {
  "All keys": 'select * from "*"',
  Largest: 'select key, _type, _size from "*" order by _size desc limit 10',
  "By prefix": `select _prefix, count(*) as keys, round(sum(_size) / 1024.0, 1) as kib from "*"
group by _prefix having count(*) > 1 order by keys desc`,
  Types: 'select distinct _type from "*"',
  "Search names": `select * from "*" where lower(key) like '%user%' limit 20`,
};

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
  const offer = (text: string): void => {
    setSql(text);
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
          placeholder={EXAMPLES.Largest}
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
          <span className="grow" />
          <div className="tools" role="group" aria-label="Examples">
            <span className="muted">Examples</span>
            {Object.entries(EXAMPLES).map(([name, text]) => (
              <button key={name} type="button" className="quiet" onClick={() => offer(text)}>
                {name}
              </button>
            ))}
          </div>
        </div>
        <p className="small muted">
          A query reads one table, or a prefix such as <code>"user:*"</code>. It can have expressions, functions and{" "}
          <code>distinct</code>, <code>where</code>, <code>like</code>, <code>group by</code>, <code>having</code>,{" "}
          <code>order by</code>, <code>limit</code> and <code>offset</code>.
        </p>
      </Panel>
      {run && <QueryResult key={run.number} run={run} />}
      <Tables keyspace={keyspace} onSelect={(table) => offer(`select * from "${table}"`)} />
    </>
  );
}
