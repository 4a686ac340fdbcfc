import { type FormEvent, type ReactElement, useState } from "react";
import { toError } from "../lib/api";
import { logInWithPassword, logInWithToken } from "../lib/session";
import { Choice, ErrorNote } from "../ui/layout";

const METHODS = [
  ["password", "Password"],
  ["token", "API key or token"],
] as const;

export function LoginForm({ onDone }: { onDone?: () => void }): ReactElement {
  const [method, setMethod] = useState<"password" | "token">("password");
  const [error, setError] = useState<Error>();
  const [isBusy, setBusy] = useState(false);

  const submit = (event: FormEvent<HTMLFormElement>): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const text = (name: string): string => form.get(name) as string;
    setBusy(true);
    const login =
      method === "password"
        ? logInWithPassword(text("user").trim(), text("password"))
        : logInWithToken(text("token").trim());
    void login.then(onDone, (thrown: unknown) => setError(toError(thrown))).finally(() => setBusy(false));
  };
  return (
    <form onSubmit={submit}>
      <Choice label="Log in with" value={method} options={METHODS} onChange={setMethod} />
      {method === "password" ? (
        <>
          <label className="field">
            User
            <input name="user" required autoComplete="username" autoCapitalize="none" spellCheck={false} />
          </label>
          <label className="field">
            Password
            <input name="password" type="password" required autoComplete="current-password" />
          </label>
        </>
      ) : (
        <label className="field">
          API key or JSON Web Token
          <input name="token" type="password" required autoComplete="off" />
        </label>
      )}
      {error && <ErrorNote error={error} />}
      <div className="buttons">
        <button className="primary" disabled={isBusy}>
          Log in
        </button>
      </div>
    </form>
  );
}
