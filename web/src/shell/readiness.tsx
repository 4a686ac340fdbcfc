import type { ReactElement } from "react";
import { POLL_MS, useLoad } from "../lib/resource";
import { Mark, Prose } from "../ui/text";

async function loadFailedChecks(signal: AbortSignal): Promise<string[]> {
  const response = await fetch("readyz?verbose", { signal, headers: { "Kvstore-Client": "console" } });
  return (await response.text()).split("\n").filter((line) => /^\[[-!]\]/.test(line));
}

/** What the node says without a login, which works when nothing else does. */
export function Readiness(): ReactElement | null {
  const { data, error } = useLoad("readyz", loadFailedChecks, { everyMs: POLL_MS });
  if (error || !data?.length) {
    return null;
  }
  return (
    <ul className="readiness" aria-label="Failed readiness checks">
      {data.map((line) => {
        const [, mark, check = "", detail = ""] = /^\[(.)\](\S*) ?(.*)/.exec(line) ?? [];
        return (
          <li key={check}>
            <Mark level={mark === "-" ? "problem" : "warning"}>Check “{check}”</Mark> <Prose text={detail} />
          </li>
        );
      })}
    </ul>
  );
}
