import type { ReactElement } from "react";
import { post, request } from "../lib/api";
import { EMPTY, member } from "../lib/bytes";
import { amount, commandLine, counted, duration, parseDuration } from "../lib/format";
import { usePoll } from "../lib/resource";
import { lacks, useCaller } from "../lib/session";
import { type Action, ActionButton } from "../ui/action";
import { Empty, Loaded, PageHead, Panel } from "../ui/layout";
import { ByteText, Mark } from "../ui/text";
import { type Flow, FlowTable, lacksRead } from "./flows";
import { Links } from "./links";

interface Feed extends Flow {
  hold: string;
  hold_bytes: number;
  reader?: string;
  webhook_host?: string;
  collections: "summary" | "whole" | "changes";
  max_body?: number;
  lowered_max_body?: number;
  large_transactions?: "whole" | "split";
}

const COLLECTIONS = { summary: "", whole: "whole collections", changes: "element changes" };

const pathOf = (feed: Feed): string => `v1/feeds/${encodeURIComponent(feed.name)}`;

function feedAction(feed: Feed, verb: string, text: string): Action {
  const step = verb.toLowerCase();
  return {
    title: `${verb} the feed ${feed.name}`,
    text,
    command: () => commandLine("kvstore", "feed", step, feed.name),
    submitLabel: verb,
    run: () => post(`${pathOf(feed)}/${step}`).then(() => undefined),
  };
}

const pauseAction = (feed: Feed): Action =>
  feedAction(
    feed,
    "Pause",
    `Changes wait until you resume it. If one waits for more than ${feed.hold}, the feed is lost.`,
  );

const resumeAction = (feed: Feed): Action =>
  feedAction(
    feed,
    "Resume",
    feed.webhook_host
      ? "The webhook is called at once, and from now on with your permissions."
      : "Its reader can continue where it stopped.",
  );

const skipAction = (feed: Feed): Action => ({
  ...feedAction(feed, "Skip", "The receiver never gets the next batch. Use this only if it cannot process that batch."),
  title: `Skip a batch of the feed ${feed.name}`,
  confirmation: feed.name,
  run: async () => {
    const skipped = await post<{ skipped_events: number }>(`${pathOf(feed)}/skip`);
    const key = member(skipped, "first_key") ?? EMPTY;
    return (
      <p>
        Skipped {counted(skipped.skipped_events, "event")}
        {key && ", starting with the key "}
        <ByteText bytes={key} />.
      </p>
    );
  },
});

const resetAction = (feed: Feed): Action => ({
  ...feedAction(
    feed,
    "Reset",
    "Unread changes are discarded. The receiver is told to clear its keys, and gets a new copy.",
  ),
  confirmation: feed.name,
});

const dropAction = (feed: Feed): Action => ({
  ...feedAction(feed, "Drop", "Its position and its unread changes are discarded. The keys stay."),
  confirmation: feed.name,
  run: () => request(pathOf(feed), { method: "DELETE" }).then(() => undefined),
});

function FeedButtons({ feed }: { feed: Feed }): ReactElement {
  const caller = useCaller();
  const missing = lacks(caller, "operate") ?? lacksRead(caller, feed);
  const isLost = feed.state === "lost";
  // A webhook can skip only a batch that it has refused.
  const canSkip = !isLost && (feed.webhook_host ? !!feed.last_error : feed.lag_seconds > 0);
  const offers: [string, (feed: Feed) => Action, boolean][] = [
    ["Skip…", skipAction, canSkip],
    ["Resume…", resumeAction, feed.state === "paused" || feed.state === "failing"],
    ["Pause…", pauseAction, !isLost && feed.state !== "paused"],
    ["Reset…", resetAction, true],
    ["Drop…", dropAction, true],
  ];
  return (
    <>
      {offers.map(
        ([label, action, isOffered]) =>
          isOffered && (
            <ActionButton key={label} className="quiet" lacks={missing} action={() => action(feed)}>
              {label}
            </ActionButton>
          ),
      )}
    </>
  );
}

/** How much of a limit a feed uses. A lost feed holds nothing. */
function Share(props: { feed: Feed; used: string; limit: string; share: number }): ReactElement {
  const { feed, used, limit, share } = props;
  const isLost = feed.state === "lost";
  return (
    <>
      {isLost ? "–" : share > 0.5 ? <Mark level="warning">over half: {used}</Mark> : used}{" "}
      <span className="muted">of {limit}</span>
    </>
  );
}

/** Names the receiver, and the options that shape what it gets. */
function Receiver({ feed }: { feed: Feed }): ReactElement {
  const bodyMax = feed.lowered_max_body ?? feed.max_body;
  const options = [
    COLLECTIONS[feed.collections],
    bodyMax && `requests up to ${amount(bodyMax, "bytes")}${feed.lowered_max_body ? " since a status 413" : ""}`,
    feed.large_transactions === "split" && "large transactions in parts",
  ].filter(Boolean);
  return (
    <>
      {feed.webhook_host ? `webhook at ${feed.webhook_host}` : (feed.reader ?? "any operator")}
      {options.length > 0 && <div className="muted">{options.join(", ")}</div>}
    </>
  );
}

function FeedTable({ feeds, stale }: { feeds: Feed[]; stale: boolean }): ReactElement {
  return (
    <FlowTable
      noun="Feed"
      flows={feeds}
      isStale={stale}
      otherEnd={{ title: "Receiver", cell: (feed) => <Receiver feed={feed} /> }}
      buttons={(feed) => <FeedButtons feed={feed} />}
      measures={[
        {
          title: "Lag and hold",
          kind: "number",
          cell: (feed) => (
            <Share
              feed={feed}
              used={duration(feed.lag_seconds * 1000)}
              limit={feed.hold}
              share={feed.lag_seconds / parseDuration(feed.hold)}
            />
          ),
        },
        {
          title: "Held history",
          kind: "number",
          cell: (feed) => (
            <Share
              feed={feed}
              used={amount(feed.held_bytes, "bytes")}
              limit={amount(feed.hold_bytes, "bytes")}
              share={feed.held_bytes / feed.hold_bytes}
            />
          ),
        },
      ]}
    />
  );
}

export function Feeds(): ReactElement {
  const list = usePoll<{ feeds: Feed[]; stale: boolean }>("v1/feeds");
  return (
    <>
      <PageHead title="Feeds and links" />
      <Panel title="Feeds and webhooks">
        <Loaded from={list}>
          {(data) =>
            data.feeds.length > 0 ? (
              <FeedTable {...data} />
            ) : (
              <Empty command="kvstore feed create orders --prefix order:">
                There are no feeds. A feed delivers every change of a prefix to a program, a webhook or Kafka, even if
                the receiver is away for hours.
              </Empty>
            )
          }
        </Loaded>
      </Panel>
      <Links />
    </>
  );
}
