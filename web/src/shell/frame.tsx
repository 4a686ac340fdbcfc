// The navigation, the line about the cluster's health, and the current page.
import { Component, type ReactElement, type ReactNode, useEffect, useState } from "react";
import { Keys } from "../keys/page";
import { type Health, HealthContext } from "../lib/cluster";
import { timeZone } from "../lib/format";
import { type Resource, usePoll } from "../lib/resource";
import { link, useRoute } from "../lib/router";
import { lacks, logOut, type Permission, useCaller } from "../lib/session";
import { useStore } from "../lib/store";
import { switchTheme, theme } from "../lib/theme";
import { Access } from "../pages/access";
import { Activity } from "../pages/activity";
import { Backups } from "../pages/backups";
import { Charts } from "../pages/charts";
import { Feeds } from "../pages/feeds";
import { Overview } from "../pages/overview";
import { Shards } from "../pages/shards";
import { Queries } from "../queries/page";
import { ActionDialog } from "../ui/action";
import { Dialog, Empty, ErrorNote, PageHead } from "../ui/layout";
import { Mark } from "../ui/text";
import { LoginForm } from "./login";
import { type Jump, Palette } from "./palette";
import { Prompt } from "./prompt";
import { Readiness } from "./readiness";

const PAGES: { title: string; View: () => ReactElement; needs?: Permission }[] = [
  { title: "Overview", View: Overview, needs: "observe" },
  { title: "Shards", View: Shards, needs: "observe" },
  { title: "Charts", View: Charts, needs: "observe" },
  { title: "Activity", View: Activity, needs: "observe" },
  { title: "Keys", View: Keys },
  { title: "Queries", View: Queries },
  { title: "Feeds", View: Feeds, needs: "observe" },
  { title: "Backups", View: Backups, needs: "observe" },
  { title: "Access", View: Access },
];

const switchTimeZone = (): void => timeZone.set(timeZone.get() ? "" : "utc");

export function Logo(): ReactElement {
  return (
    <span className="logo">
      <svg viewBox="0 0 16 16" aria-hidden="true">
        <rect className="filled" x="5.25" y="1" width="5.5" height="5.5" />
        <rect x="1" y="9.5" width="5.5" height="5.5" />
        <rect x="9.5" y="9.5" width="5.5" height="5.5" />
      </svg>
      kvstore
    </span>
  );
}

/** Keeps a fault in one page from blanking the whole console. */
class Fallback extends Component<{ children: ReactNode }, { error?: Error }> {
  override state: { error?: Error } = {};

  static getDerivedStateFromError = (error: Error): { error: Error } => ({ error });

  override render(): ReactNode {
    const message = `This page cannot be shown (${this.state.error?.message ?? ""}). Reload it.`;
    return this.state.error ? <ErrorNote error={new Error(message)} /> : this.props.children;
  }
}

function HealthLine({ health }: { health: Resource<Health> }): ReactElement {
  return (
    <a className="health-line" href={link("overview")}>
      {health.error ? (
        <Mark level="problem">No current data</Mark>
      ) : (
        health.data && <Mark level={health.data.health}>{health.data.summary}</Mark>
      )}
    </a>
  );
}

function useShortcuts(openPalette: () => void, openPrompt: () => void): void {
  useEffect(() => {
    const listen = (event: KeyboardEvent): void => {
      const isTyping = event.target instanceof Element && event.target.matches("input, textarea, select");
      const isForPalette = event.key === "k" && (event.ctrlKey || event.metaKey);
      if (!document.querySelector("dialog[open]") && (isForPalette || (event.key === "`" && !isTyping))) {
        event.preventDefault();
        (isForPalette ? openPalette : openPrompt)();
      }
    };
    addEventListener("keydown", listen);
    return () => removeEventListener("keydown", listen);
  });
}

export function Frame(): ReactElement {
  const caller = useCaller();
  const mayObserve = !lacks(caller, "observe");
  const health = usePoll<Health>(mayObserve ? "v1/cluster/health" : null);
  const pageName = useRoute().page || (mayObserve ? "overview" : "keys");
  const page = PAGES.find(({ title }) => title.toLowerCase() === pageName);
  const [dialog, setDialog] = useState<"palette" | "login">();
  const [hasPrompt, setPrompt] = useState(false);
  const isUtc = useStore(timeZone) !== "";
  const otherTheme = useStore(theme) === "dark" ? "Light" : "Dark";
  const closeDialog = (): void => setDialog(undefined);
  useShortcuts(
    () => setDialog("palette"),
    () => setPrompt(!hasPrompt),
  );
  useEffect(() => {
    document.title = `${page?.title ?? "Not found"} · kvstore`;
  }, [page]);

  const jumps: Jump[] = [
    ...PAGES.map(({ title }) => ({ kind: "page", label: title, target: link(title.toLowerCase()) })),
    { kind: "page", label: "Links", target: link("feeds") },
    { kind: "page", label: "Report", target: link("queries", { view: "report" }) },
    { kind: "action", label: "Open the prompt", target: () => setPrompt(true) },
    { kind: "action", label: "Switch the theme", target: switchTheme },
    { kind: "action", label: "Switch between local time and UTC", target: switchTimeZone },
  ];
  const missing = page?.needs && lacks(caller, page.needs);
  return (
    <HealthContext.Provider value={health}>
      <div className="frame">
        <header>
          <Logo />
          <nav aria-label="Pages">
            {PAGES.map(({ title }) => (
              <a key={title} href={link(title.toLowerCase())} aria-current={title === page?.title ? "page" : undefined}>
                {title}
              </a>
            ))}
          </nav>
          <div className="utilities">
            <button type="button" className="quiet" onClick={() => setDialog("palette")}>
              Go to <kbd>Ctrl K</kbd>
            </button>
            <button type="button" className="quiet" aria-expanded={hasPrompt} onClick={() => setPrompt(!hasPrompt)}>
              Prompt <kbd>`</kbd>
            </button>
            <button type="button" className="quiet" onClick={switchTimeZone}>
              {isUtc ? "Use local time" : "Use UTC"}
            </button>
            <button type="button" className="quiet" onClick={switchTheme}>
              {otherTheme} theme
            </button>
          </div>
        </header>
        <main>
          <div className="top-line">
            {mayObserve && pageName !== "overview" && <HealthLine health={health} />}
            {pageName === "overview" && health.data && <span className="muted">Served by {health.data.node}</span>}
            <span className="account">
              {!caller.secured && <a href={link("access")}>Not secured</a>}
              {caller.user}
              {caller.secured && (
                <button type="button" className="quiet" onClick={caller.user ? logOut : () => setDialog("login")}>
                  {caller.user ? "Log out" : "Log in"}
                </button>
              )}
            </span>
          </div>
          {health.error && (
            <div className="outage">
              <ErrorNote error={health.error} loadedAt={health.loadedAt} />
              <Readiness />
            </div>
          )}
          <Fallback key={pageName}>
            {page && !missing ? (
              <page.View />
            ) : (
              <>
                <PageHead title={page?.title ?? "Not found"} />
                <Empty>{missing ? `This page needs the permission '${missing}'.` : "There is no such page."}</Empty>
              </>
            )}
          </Fallback>
        </main>
        <Prompt isOpen={hasPrompt} onClose={() => setPrompt(false)} />
      </div>
      {dialog === "palette" && <Palette jumps={jumps} onClose={closeDialog} />}
      {dialog === "login" && (
        <Dialog title="Log in" onClose={closeDialog}>
          <LoginForm onDone={closeDialog} />
        </Dialog>
      )}
      <ActionDialog />
    </HealthContext.Provider>
  );
}
