// Finds out who the caller is, and shows the login form or the console.
import { type ReactElement, useEffect, useRef } from "react";
import { createRoot } from "react-dom/client";
import { refusal, request, token } from "./lib/api";
import { sentence, setServerNow } from "./lib/format";
import { useLoad } from "./lib/resource";
import { type Caller, CallerContext } from "./lib/session";
import { useStore } from "./lib/store";
import { Frame, Logo } from "./shell/frame";
import { LoginForm } from "./shell/login";
import { Readiness } from "./shell/readiness";
import { closeAction } from "./ui/action";
import { Dialog, ErrorNote } from "./ui/layout";
import { Prose } from "./ui/text";
import "./style/base.css";
import "./style/frame.css";
import "./style/pages.css";
import "./style/keys.css";

const CALLER_POLL_MS = 5000;

async function loadCaller(signal: AbortSignal): Promise<Caller> {
  const caller = await request<Caller>("v1/security/whoami", { signal });
  setServerNow((await request<{ now_ms: number }>("v1/time", { signal })).now_ms);
  return caller;
}

function App(): ReactElement {
  const why = useStore(refusal);
  const hasToken = useStore(token) !== "";
  const { data: caller, error, reload } = useLoad("caller", loadCaller, { everyMs: CALLER_POLL_MS });
  const lastUser = useRef(caller?.user);
  useEffect(() => token.subscribe(reload), [reload]);
  useEffect(() => {
    // What one user has begun is not shown to the next.
    if (lastUser.current) {
      closeAction();
    }
    lastUser.current = caller?.user;
  }, [caller?.user]);

  const login = why !== null && (
    <>
      {(hasToken || why.includes("TLS")) && (
        <p className="notice">
          <Prose text={sentence(why)} />
        </p>
      )}
      <LoginForm />
    </>
  );
  if (!caller) {
    return (
      <main className="entry">
        <h1>
          <Logo />
        </h1>
        {login || (error ? <ErrorNote error={error} /> : <p className="muted">Connecting…</p>)}
        {error && <Readiness />}
      </main>
    );
  }
  // The page stays, so that a draft survives a new login.
  return (
    <CallerContext.Provider value={caller}>
      <Frame key={caller.user} />
      {login && <Dialog title={hasToken ? "Your login has ended" : "This cluster now needs a login"}>{login}</Dialog>}
    </CallerContext.Provider>
  );
}

createRoot(document.getElementById("root") ?? document.body).render(<App />);
