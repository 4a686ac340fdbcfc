// Every change goes through one dialog: its fields, a preview, the same change as a command line, and the outcome.
import { type FormEvent, type ReactElement, type ReactNode, useEffect, useState } from "react";
import { toError } from "../lib/api";
import { Store, useStore } from "../lib/store";
import { Dialog, ErrorNote } from "./layout";
import { Copyable } from "./text";

export interface Field {
  name: string;
  label: string;
  initial?: string;
  hint?: string;
  options?: string[];
  isOptional?: boolean;
}

/** Returns what the user has entered in a field. */
export type Entered = (name: string) => string;

export interface Action {
  title: string;
  text?: ReactNode;
  fields?: Field[];
  command: (entered: Entered) => string;
  /** What cannot be undone, or affects many keys, needs this name typed. */
  confirmation?: string;
  /** Runs before the action is offered, and changes nothing. */
  preview?: (entered: Entered) => Promise<ReactNode>;
  submitLabel: string;
  /** The dialog closes, unless it returns something to show. */
  run: (entered: Entered) => Promise<ReactNode>;
}

/** What to type to confirm an action on a key or prefix: the name itself, if it is easy to type. */
export const confirmationOf = (name: string): string => (/^[!-~]{1,40}$/.test(name) ? name : "delete");

const current = new Store<Action | null>(null);
export const openAction = (action: Action): void => current.set(action);

interface GuardedProps {
  /** The permission that the caller would need. */
  lacks?: string;
  label?: string;
  className?: string;
  onClick: () => void;
  children: ReactNode;
}

export function GuardedButton({ lacks, label, className, onClick, children }: GuardedProps): ReactElement {
  const why = lacks && `Needs the permission '${lacks}'`;
  return (
    <button type="button" className={className} aria-label={label} disabled={!!lacks} title={why} onClick={onClick}>
      {children}
      {why && <span className="needs"> needs {lacks}</span>}
    </button>
  );
}

export function ActionButton(props: Omit<GuardedProps, "onClick"> & { action: () => Action }): ReactElement {
  return <GuardedButton {...props} onClick={() => openAction(props.action())} />;
}

export function Secret({ label, text }: { label: string; text: string }): ReactElement {
  return (
    <>
      <p>This is the {label}. Copy it now, because it is shown only once.</p>
      <Copyable text={text} label={`the ${label}`} />
    </>
  );
}

function FieldInput(props: { field: Field; value: string; onChange: (value: string) => void }): ReactElement {
  const { field, value, onChange } = props;
  const shared = { value, onChange: (event: { target: { value: string } }) => onChange(event.target.value) };
  return (
    <label className="field">
      <span>
        {field.label}
        {field.isOptional && <span className="muted"> (optional)</span>}
      </span>
      {field.options ? (
        <select {...shared}>
          {field.options.map((option) => (
            <option key={option}>{option}</option>
          ))}
        </select>
      ) : (
        <input
          {...shared}
          required={!field.isOptional}
          placeholder={field.hint}
          spellCheck={false}
          autoComplete="off"
        />
      )}
    </label>
  );
}

function commandOf(action: Action, entered: Entered): string {
  try {
    return action.command(entered);
  } catch {
    return ""; // A field is incomplete; submitting reports which.
  }
}

function ActionForm({ action, onClose }: { action: Action; onClose: () => void }): ReactElement {
  const { fields = [], confirmation } = action;
  const [values, setValues] = useState(() =>
    Object.fromEntries(fields.map((field) => [field.name, field.initial ?? field.options?.[0] ?? ""])),
  );
  const [typed, setTyped] = useState("");
  const [preview, setPreview] = useState<{ node: ReactNode }>();
  const [outcome, setOutcome] = useState<ReactNode>();
  const [error, setError] = useState<Error>();
  const [isBusy, setBusy] = useState(false);
  const entered: Entered = (name) => values[name] ?? "";
  const duePreview = preview ? undefined : action.preview;

  const submit = async (event?: FormEvent): Promise<void> => {
    event?.preventDefault();
    setBusy(true);
    setError(undefined);
    try {
      if (duePreview) {
        setPreview({ node: await duePreview(entered) });
      } else {
        const result = await action.run(entered);
        setOutcome(result);
        if (!result && current.get() === action) {
          onClose();
        }
      }
    } catch (thrown) {
      setError(toError(thrown));
    }
    setBusy(false);
  };
  useEffect(() => {
    if (duePreview && fields.length === 0) {
      void submit();
    }
    // eslint-disable-next-line react-hooks/exhaustive-deps -- only when the dialog opens
  }, []);

  if (outcome) {
    return <div role="status">{outcome}</div>;
  }
  const command = commandOf(action, entered);
  const isConfirmed = confirmation === undefined || typed === confirmation;
  return (
    <form onSubmit={(event) => void submit(event)}>
      {action.text && <p>{action.text}</p>}
      <fieldset disabled={isBusy}>
        {fields.map((field) => (
          <FieldInput
            key={field.name}
            field={field}
            value={entered(field.name)}
            onChange={(value) => {
              setValues({ ...values, [field.name]: value });
              setPreview(undefined);
            }}
          />
        ))}
      </fieldset>
      <div role="status">{preview?.node}</div>
      {confirmation !== undefined && (
        <FieldInput
          field={{ name: "", label: `Type “${confirmation}” to confirm` }}
          value={typed}
          onChange={setTyped}
        />
      )}
      {command && <CommandLine text={command} />}
      {error && <ErrorNote error={error} />}
      <div className="buttons">
        <button className="primary" disabled={isBusy || (!duePreview && !isConfirmed)}>
          {isBusy ? "Working…" : duePreview ? "Preview" : action.submitLabel}
        </button>
      </div>
    </form>
  );
}

export function CommandLine({ text }: { text: string }): ReactElement {
  return (
    <div className="field">
      <span className="muted">On the command line</span>
      <Copyable text={text} label="the command" />
    </div>
  );
}

export function ActionDialog(): ReactElement | null {
  const action = useStore(current);
  const close = (): void => current.set(null);
  return (
    action && (
      <Dialog title={action.title} onClose={close}>
        <ActionForm action={action} onClose={close} />
      </Dialog>
    )
  );
}

export const closeAction = (): void => current.set(null);
