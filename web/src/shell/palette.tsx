import { type KeyboardEvent, type ReactElement, type ReactNode, useState } from "react";
import { parseSearch } from "../keys/rows";
import { request, url } from "../lib/api";
import { EMPTY, escaped, member } from "../lib/bytes";
import { type Keyspace, useHealth } from "../lib/cluster";
import { useLoad, useSettled } from "../lib/resource";
import { link, useRoute } from "../lib/router";
import { Dialog } from "../ui/layout";
import { ByteText } from "../ui/text";

export interface Jump {
  kind: string;
  label: ReactNode;
  /** A link, or a function to call. */
  target: string | (() => void);
}

const SHOWN_MAX = 12;
const SEARCHED_KEYSPACES_MAX = 8;

async function findKeys(text: string, first: string, signal: AbortSignal): Promise<Jump[]> {
  const { keyspaces } = await request<{ keyspaces: Keyspace[] }>("v1/keyspaces", { signal });
  // Wildcards inside the text need a scan, which the Keys page does.
  const { prefix, search } = parseSearch("prefix", text);
  if (search) {
    return [{ kind: first, label: `Search for ${text}`, target: link("keys", { keyspace: first, search: text }) }];
  }
  const ordered = keyspaces.filter((each) => each.replication === "strong").map((each) => each.name);
  const searches = [...new Set([first, ...ordered])].slice(0, SEARCHED_KEYSPACES_MAX).map(async (keyspace) => {
    const query = { keyspace, prefix: { bytes: prefix }, limit: 6, consistency: "eventual" };
    const page = await request<{ keys: object[] }>(url("v1/browse", query), { signal }).catch(() => ({ keys: [] }));
    return page.keys.map((item) => {
      const key = member(item, "key") ?? EMPTY;
      return { kind: keyspace, label: <ByteText bytes={key} />, target: link("keys", { keyspace, key: escaped(key) }) };
    });
  });
  return (await Promise.all(searches)).flat();
}

export function Palette({ jumps, onClose }: { jumps: Jump[]; onClose: () => void }): ReactElement {
  const [text, setText] = useState("");
  const [selected, setSelected] = useState(0);
  const keyspace = useRoute().parameters.keyspace ?? "default";
  const settled = useSettled(text, 100);
  const keys = useLoad(settled || null, (signal) => findKeys(settled, keyspace, signal)).data ?? [];
  const nodes = (useHealth().data?.nodes ?? []).map(({ name }) => ({
    kind: "node",
    label: name,
    target: link("overview", { node: name }),
  }));
  const matches = ({ label }: Jump): boolean =>
    typeof label === "string" && label.toLowerCase().includes(text.toLowerCase());
  const shown = [...[...jumps, ...nodes].filter(matches), ...(settled === text ? keys : [])].slice(0, SHOWN_MAX);

  const go = (jump: Jump | undefined): void => {
    if (jump) {
      onClose();
      if (typeof jump.target === "string") {
        location.hash = jump.target;
      } else {
        jump.target();
      }
    }
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step !== undefined) {
      event.preventDefault();
      setSelected(Math.max(0, Math.min(shown.length - 1, selected + step)));
    } else if (event.key === "Enter") {
      event.preventDefault();
      go(shown[selected]);
    }
  };
  return (
    <Dialog title="Go to" onClose={onClose}>
      <input
        className="full"
        role="combobox"
        aria-label="A page, node or action, or the start of a key"
        aria-expanded={shown.length > 0}
        aria-controls="jumps"
        aria-activedescendant={shown[selected] && `jump-${selected}`}
        placeholder="A page, node or action, or the start of a key"
        spellCheck={false}
        value={text}
        onChange={(event) => {
          setText(event.target.value);
          setSelected(0);
        }}
        onKeyDown={onKeyDown}
      />
      <ul id="jumps" className="jumps" role="listbox" aria-label="Matches">
        {shown.map((jump, at) => (
          <li key={at} id={`jump-${at}`} role="option" aria-selected={at === selected} onClick={() => go(jump)}>
            <span className="name">{jump.label}</span> <span className="muted">{jump.kind}</span>
          </li>
        ))}
      </ul>
      {shown.length === 0 && <p className="empty">Nothing matches.</p>}
    </Dialog>
  );
}
