import { type ReactElement, useState } from "react";
import runbooks from "../../../docs/reference/runbooks.md";
import type { Finding } from "../lib/cluster";
import { sentence } from "../lib/format";
import { link } from "../lib/router";
import { Dialog } from "../ui/layout";
import { Mark, Prose } from "../ui/text";

const NAMED_NODES_MAX = 6;

/** The section of the manual, whose links become plain text. */
function Runbook({ name, onClose }: { name: string; onClose: () => void }): ReactElement {
  const section = runbooks.split(`\n## ${name}\n`)[1]?.split("\n## ")[0] ?? "This version has no such runbook.";
  const paragraphs = section.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1").split(/\n\n|\n\* /);
  // When the alert fires is of no use here.
  const steps = paragraphs.filter((paragraph) => paragraph && !/^\s*Fires /.test(paragraph));
  return (
    <Dialog title={`Runbook: ${name}`} onClose={onClose}>
      {steps.map((paragraph, at) => (
        <p key={at}>
          {paragraph
            .replace(/^\* /, "")
            .split("**")
            .map((part, index) => (index % 2 === 1 ? <b key={index}>{part}</b> : <Prose key={index} text={part} />))}
        </p>
      ))}
      <p className="muted">From docs/reference/runbooks.md in the manual.</p>
    </Dialog>
  );
}

/** The same finding on several nodes is shown once. */
export function Findings({ findings }: { findings: Finding[] }): ReactElement {
  const [runbook, setRunbook] = useState<string>();
  const groups = new Map<string, { finding: Finding; nodes: string[] }>();
  for (const finding of findings) {
    const group = groups.get(finding.what) ?? { finding, nodes: [] };
    groups.set(finding.what, { ...group, nodes: [...group.nodes, finding.node].filter(Boolean) });
  }
  return (
    <>
      <ul className="findings" aria-label="Findings">
        {[...groups.values()].map(({ finding, nodes }) => (
          <li key={finding.what}>
            <Mark level={finding.severity}>{sentence(finding.severity).slice(0, -1)}</Mark>
            <div>
              <p>
                {nodes.slice(0, NAMED_NODES_MAX).map((node, at) => (
                  <span key={node}>
                    {at > 0 && ", "}
                    <a href={link("overview", { node })}>{node}</a>
                  </span>
                ))}
                {nodes.length > NAMED_NODES_MAX && ` and ${nodes.length - NAMED_NODES_MAX} more`}
                {nodes.length > 1 && " (each)"}
                {nodes.length > 0 ? `: ${finding.what}.` : sentence(finding.what)}{" "}
                <span className="muted">
                  <Prose text={sentence(finding.advice)} />
                </span>
              </p>
              {finding.detail && (
                <p className="small muted">
                  {nodes.length > 1 && `${finding.node}: `}
                  <Prose text={finding.detail} />
                </p>
              )}
            </div>
            {finding.runbook && (
              <button type="button" className="quiet" onClick={() => setRunbook(finding.runbook)}>
                Runbook
              </button>
            )}
          </li>
        ))}
      </ul>
      {runbook && <Runbook name={runbook} onClose={() => setRunbook(undefined)} />}
    </>
  );
}
