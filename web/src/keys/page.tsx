import { type ReactElement, useEffect, useRef, useState } from "react";
import { type Bytes, EMPTY, escaped, parseLeniently, prefixEnd } from "../lib/bytes";
import { historySeconds, type Keyspace } from "../lib/cluster";
import { commandLine, duration, serverNow } from "../lib/format";
import { useShownKeyspace } from "../lib/keyspace";
import { POLL_MS, useGet, useLoad, useSettled } from "../lib/resource";
import { link, setParameters, useRoute } from "../lib/router";
import { grantedRanges, lacksOnKeys, useCaller } from "../lib/session";
import { useStore } from "../lib/store";
import { GuardedButton } from "../ui/action";
import { chosen, Empty, Loaded, PageHead, Panel, Select, Toggle } from "../ui/layout";
import { Mark, Time } from "../ui/text";
import { Detail } from "./detail";
import { Editor } from "./editor";
import { type Deletion, DeletionNotice, Folder } from "./folder";
import { type Live, LiveChanges, useLive } from "./live";
import { isStale } from "./records";
import { foldersOf, guessDelimiter, type OpenFolders, parseSearch, type Row, type Source, useRows } from "./rows";
import { Tree } from "./tree";

const MODES = [
  ["prefix", "Key starts with"],
  ["name", "Key contains"],
  ["value", "Value contains"],
] as const;
const NO_DELIMITER = "none";
const DELIMITERS = [":", "/", ".", "-", "_"].map((sign) => [sign, `Folders end with “${sign}”`] as const);
const MARKED_MS = 3000;
const SLIDER_STEPS = 200;

/** Recent times get more of the slider than old ones. */
function TimeSlider({ keptSeconds, atMs }: { keptSeconds: number; atMs?: number }): ReactElement {
  const [dragged, setDragged] = useState<{ step: number; atMs?: number }>();
  const agoMs = atMs === undefined ? 0 : Math.max(0, serverNow() - atMs);
  const step =
    dragged && dragged.atMs === atMs ? dragged.step : Math.round(SLIDER_STEPS * Math.sqrt(agoMs / 1000 / keptSeconds));
  const move = (to: number): void => {
    const ms =
      to === 0 ? undefined : Math.round(serverNow() - Math.max(500, 1000 * keptSeconds * (to / SLIDER_STEPS) ** 2));
    setDragged({ step: to, atMs: ms });
    setParameters({ at: ms?.toString(), live: undefined });
  };
  const text = atMs === undefined ? "now" : `${duration(agoMs)} ago`;
  return (
    <label className="slider">
      <span className="muted">Time</span>
      <input
        type="range"
        aria-valuetext={text}
        min={-SLIDER_STEPS}
        max={0}
        value={-step}
        onChange={(event) => move(-Number(event.target.value))}
      />
      <span className="amount" aria-hidden="true">
        {text}
      </span>
    </label>
  );
}

/** Rises regularly while changes arrive, and once more after they have stopped. */
function useLiveRound(live: Live): number {
  const [round, setRound] = useState(0);
  const newestMs = useRef(0);
  newestMs.current = live.changes[0]?.seenMs ?? 0;
  useEffect(() => {
    const timer = setInterval(() => {
      if (serverNow() - newestMs.current < MARKED_MS + POLL_MS) {
        setRound((count) => count + 1);
      }
    }, POLL_MS);
    return () => clearInterval(timer);
  }, []);
  return round;
}

function Browser({ space, keyspaces }: { space: Keyspace; keyspaces: Keyspace[] }): ReactElement {
  const caller = useCaller();
  const { parameters } = useRoute();
  const keyspace = space.name;
  const isQuorum = space.replication === "quorum";
  const keptSeconds = historySeconds(space);
  const mode = chosen(MODES, parameters.mode);
  const { prefix, search } = parseSearch(mode, useSettled(parameters.search ?? ""));
  const wantedMs = Number(parameters.at) > 0 && Number(parameters.at) < 1e14 ? Number(parameters.at) : undefined;
  const settledMs = useSettled(wantedMs, 120);
  const atMs = wantedMs && settledMs;
  const [key, folder] = [parameters.key, parameters.folder].map((text) =>
    text === undefined ? undefined : parseLeniently(text),
  );
  const guessed = useLoad(isQuorum ? null : keyspace, (signal) => guessDelimiter(keyspace, signal), {
    isManual: true,
  }).data;
  const delimiterName = isQuorum ? NO_DELIMITER : (parameters.delimiter ?? guessed);
  const delimiter = delimiterName === NO_DELIMITER ? EMPTY : parseLeniently(delimiterName ?? "");
  const source: Source | null = delimiterName === undefined ? null : { keyspace, prefix, delimiter, search, atMs };

  // A user with one readable prefix follows that.
  const [only, ...others] = grantedRanges(caller, "read", keyspace);
  const isNarrowed =
    only !== undefined && others.length === 0 && only[0].startsWith(prefix) && prefixEnd(only[0]) === only[1];
  const livePrefix = isNarrowed ? only[0] : prefix;
  const lacksLive = lacksOnKeys(caller, "read", keyspace, livePrefix);
  const isLive = parameters.live !== undefined && !isQuorum && !lacksLive && atMs === undefined;
  const live = useLive(keyspace, isLive ? livePrefix : null);
  const [refreshes, setRefreshes] = useState(0);
  const [open, setOpen] = useState<OpenFolders>(new Map());
  const rows = useRows(source, open, refreshes + useLiveRound(live));
  const [isCreating, setCreating] = useState(false);
  const [deletion, setDeletion] = useState<Deletion>();

  useEffect(() => {
    const folders = key === undefined ? [] : foldersOf(key, prefix, delimiter);
    setOpen((known) =>
      folders.every((name) => known.has(name))
        ? known
        : new Map([...folders.map((name) => [name, 1] as const), ...known]),
    );
  }, [key, prefix, delimiter]);

  const activate = (row: Row): void => {
    const next = new Map(open);
    if (row.kind === "more") {
      next.set(row.name, row.pageCount + 1);
    } else {
      if (row.kind === "folder" && !next.delete(row.name)) {
        next.set(row.name, 1);
      }
      setCreating(false);
      setParameters({ key: undefined, folder: undefined, [row.kind]: escaped(row.name) }, row.kind === "key");
    }
    setOpen(next);
  };
  const endCreation = (saved?: Bytes): void => {
    setCreating(false);
    if (saved !== undefined) {
      setParameters({ key: escaped(saved), folder: undefined, at: undefined, tab: undefined }, true);
    }
  };
  const recent = live.changes.filter((change) => serverNow() - change.seenMs < MARKED_MS);
  const isChanged = (row: Row): boolean =>
    row.kind !== "more" &&
    recent.some((change) => (row.kind === "key" ? change.key === row.name : change.key.startsWith(row.name)));
  const lastChangeMs = useRef(0);
  lastChangeMs.current =
    live.changes.find((change) => change.key === key || change.type === "clear")?.seenMs ?? lastChangeMs.current;
  const isSearching = prefix !== EMPTY || search !== undefined;
  const noKeys =
    isSearching || atMs ? (
      <div className="empty">
        <p>{prefix && !search ? "No key starts with this." : "No key matches."}</p>
        {/[*\\]/.test(parameters.search ?? "") && (
          <p>
            {mode === "value" ? "A * is no wildcard in values." : "A * matches any text, and \\* a star."} Type a
            backslash twice.
          </p>
        )}
        {prefix && mode === "prefix" && (
          <button type="button" onClick={() => setParameters({ mode: "name" })}>
            Search inside the names
          </button>
        )}
      </div>
    ) : (
      <Empty command={commandLine("kvstore", "put", "greeting", "hello", "--keyspace", keyspace)}>
        There are no keys here yet.
      </Empty>
    );

  return (
    <>
      <PageHead title="Keys">
        <Select
          label="Keyspace"
          value={keyspace}
          options={keyspaces.map(({ name }) => [name, name] as const)}
          onChange={(value) => (location.hash = link("keys", { keyspace: value }))}
        />
        {keptSeconds > 0 && <TimeSlider keptSeconds={keptSeconds} atMs={wantedMs} />}
        {!isQuorum &&
          (lacksLive ? (
            <span className="small muted">Live needs read on the prefix</span>
          ) : (
            <Toggle
              label="Live"
              isOn={isLive}
              onChange={(isOn) => setParameters({ live: isOn ? "1" : undefined, at: undefined })}
            />
          ))}
        <button type="button" onClick={() => setRefreshes(refreshes + 1)}>
          Refresh
        </button>
        <GuardedButton
          lacks={grantedRanges(caller, "write", keyspace).length > 0 ? undefined : "write"}
          onClick={() => setCreating(true)}
        >
          New key
        </GuardedButton>
      </PageHead>
      {atMs !== undefined && (
        <p className="notice past" role="status">
          You see the keys as they were at <Time ms={atMs} />.{" "}
          <button type="button" onClick={() => setParameters({ at: undefined })}>
            Back to now
          </button>
        </p>
      )}
      {deletion && <DeletionNotice keyspace={keyspace} deletion={deletion} onEnd={() => setDeletion(undefined)} />}
      {useStore(isStale) && (
        <p className="notice" role="status">
          <Mark level="warning">Possibly out of date.</Mark> There is no majority, so this is what one node has.
        </p>
      )}
      <div className="browser">
        <section className="panel key-list" aria-label="Key list">
          <div className="search">
            <Select
              label="Search mode"
              value={mode}
              options={MODES}
              onChange={(value) => setParameters({ mode: value })}
            />
            <input
              type="search"
              aria-label="Search"
              placeholder={mode === "value" ? "Search" : "Search, such as user:*"}
              spellCheck={false}
              autoCapitalize="none"
              value={parameters.search ?? ""}
              onChange={(event) => setParameters({ search: event.target.value || undefined, folder: undefined })}
            />
          </div>
          <Loaded from={rows}>
            {(list) =>
              list.length === 0 ? (
                noKeys
              ) : (
                <Tree
                  key={JSON.stringify([prefix, search])}
                  rows={list}
                  isSearch={search !== undefined}
                  isSelected={(row) => row.name === { key, folder, more: undefined }[row.kind]}
                  isChanged={isChanged}
                  onActivate={activate}
                />
              )
            }
          </Loaded>
          {!isQuorum && (
            <div className="key-list-foot">
              <Select
                label="Delimiter"
                value={delimiterName ?? ":"}
                options={[...DELIMITERS, [NO_DELIMITER, "No folders"]]}
                onChange={(value) => setParameters({ delimiter: value })}
              />
            </div>
          )}
        </section>
        <div className="stack">
          {isCreating ? (
            <Panel title="New key">
              <Editor
                keyspace={keyspace}
                name={folder ?? prefix}
                base={null}
                isQuorum={isQuorum}
                onDone={endCreation}
              />
            </Panel>
          ) : key === undefined ? (
            <Folder
              key={folder ?? prefix}
              space={space}
              prefix={folder ?? prefix}
              isFiltered={search !== undefined}
              onDeleted={setDeletion}
              atMs={atMs}
            />
          ) : (
            <Detail
              key={key}
              place={{ keyspace, key }}
              space={space}
              atMs={atMs}
              round={`${refreshes} ${lastChangeMs.current}`}
            />
          )}
          {isLive && <LiveChanges keyspace={keyspace} live={live} />}
        </div>
      </div>
    </>
  );
}

export function Keys(): ReactElement {
  const caller = useCaller();
  const wanted = useRoute().parameters.keyspace;
  const list = useGet<{ keyspaces: Keyspace[] }>("v1/keyspaces");
  const keyspaces = (list.data?.keyspaces ?? []).filter(({ name }) => grantedRanges(caller, "list", name).length > 0);
  const space =
    keyspaces.find(({ name }) => name === (wanted ?? "default")) ?? (wanted === undefined ? keyspaces[0] : undefined);
  useShownKeyspace(wanted ?? space?.name);
  if (space) {
    return <Browser key={space.name} space={space} keyspaces={keyspaces} />;
  }
  return (
    <>
      <PageHead title="Keys" />
      <Loaded from={list}>
        {() => (
          <Empty>
            {wanted === undefined
              ? "You lack the permission 'list' in every keyspace."
              : `There is no keyspace ${wanted} in which you may list keys. `}
            {wanted !== undefined && <a href={link("keys")}>Show the others</a>}
          </Empty>
        )}
      </Loaded>
    </>
  );
}
