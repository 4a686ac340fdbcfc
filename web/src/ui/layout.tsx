import { type ReactElement, type ReactNode, useEffect, useId, useLayoutEffect, useRef, useState } from "react";
import { ApiError } from "../lib/api";
import { duration, sentence } from "../lib/format";
import { type Resource, useTick } from "../lib/resource";
import { Copyable, Mark, Prose } from "./text";

export function Panel(props: { title: ReactNode; tools?: ReactNode; children: ReactNode }): ReactElement {
  return (
    <section className="panel">
      <div className="panel-head">
        <h2>{props.title}</h2>
        {props.tools && <div className="tools">{props.tools}</div>}
      </div>
      {props.children}
    </section>
  );
}

export function PageHead({ title, children }: { title: string; children?: ReactNode }): ReactElement {
  return (
    <div className="page-head">
      <h1>{title}</h1>
      <div className="tools">{children}</div>
    </div>
  );
}

export function Empty({ children, command }: { children: ReactNode; command?: string }): ReactElement {
  return (
    <div className="empty">
      <p>{children}</p>
      {command && <Copyable text={command} label="the command" />}
    </div>
  );
}

export function Age({ since }: { since: number }): ReactElement {
  return <>{duration(useTick() - since)}</>;
}

export function ErrorNote({ error, loadedAt }: { error: Error; loadedAt?: number }): ReactElement {
  const isUnknown = error instanceof ApiError && error.isUnknown;
  return (
    <p className="notice" role="alert">
      <Mark level={isUnknown ? "warning" : "problem"}>{isUnknown ? "Outcome unknown:" : "Error:"}</Mark>{" "}
      <Prose text={sentence(error.message)} />
      {isUnknown && " The change may or may not have been made."}
      {loadedAt !== undefined && (
        <>
          {" "}
          The data below is <Age since={loadedAt} /> old.
        </>
      )}
    </p>
  );
}

/** The data of a resource. After an error it shows that, and the last data with its age. */
export function Loaded<T>({ from, children }: { from: Resource<T>; children: (data: T) => ReactNode }): ReactElement {
  return (
    <>
      {from.error && <ErrorNote error={from.error} loadedAt={from.loadedAt} />}
      {from.data !== undefined ? children(from.data) : !from.error && <p className="empty loading">Loading…</p>}
    </>
  );
}

export function MissingNodes({ names, note }: { names: string[] | undefined; note?: string }): ReactElement | null {
  if (!names?.length) {
    return null;
  }
  return (
    <p className="notice">
      <Mark level="note">Incomplete.</Mark> No data from {names.slice(0, 8).join(", ")}
      {names.length > 8 && ` and ${names.length - 8} more nodes`}. {note}
    </p>
  );
}

interface ChoiceProps<T extends string> {
  label: string;
  value: T;
  options: readonly (readonly [T, string])[];
  onChange: (value: T) => void;
}

/** A few options side by side. */
export function Choice<T extends string>({ label, value, options, onChange }: ChoiceProps<T>): ReactElement {
  return (
    <div className="choice" role="group" aria-label={label}>
      {options.map(([option, text]) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {text}
        </button>
      ))}
    </div>
  );
}

/** The option that a parameter of the address names, or else the first. */
export function chosen<T extends string>(
  options: readonly [readonly [T, string], ...(readonly [T, string])[]],
  given?: string,
): T {
  return (options.find(([option]) => option === given) ?? options[0])[0];
}

export function Select<T extends string>({ label, value, options, onChange }: ChoiceProps<T>): ReactElement {
  const all = options.some(([option]) => option === value) ? options : [...options, [value, value]];
  return (
    <select aria-label={label} title={label} value={value} onChange={(event) => onChange(event.target.value as T)}>
      {all.map(([option, text]) => (
        <option key={option} value={option}>
          {text}
        </option>
      ))}
    </select>
  );
}

export function Toggle(props: { label: string; isOn: boolean; onChange: (isOn: boolean) => void }): ReactElement {
  return (
    <label className="toggle">
      <input type="checkbox" checked={props.isOn} onChange={(event) => props.onChange(event.target.checked)} />
      {props.label}
    </label>
  );
}

export function Facts({ items }: { items: [string, ReactNode][] }): ReactElement {
  return (
    <dl className="facts">
      {items.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

interface DialogProps {
  title: ReactNode;
  /** Without it the dialog cannot be closed, and hides the page. */
  onClose?: () => void;
  isWide?: boolean;
  children: ReactNode;
}

export function Dialog({ title, onClose, isWide, children }: DialogProps): ReactElement {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useEffect(() => {
    const opener = document.activeElement;
    dialog.current?.showModal();
    dialog.current?.querySelector<HTMLElement>("input, select, textarea")?.focus();
    return () => (opener instanceof HTMLElement ? opener.focus() : undefined);
  }, []);
  return (
    <dialog
      ref={dialog}
      aria-labelledby={titleId}
      className={`${isWide ? "wide" : ""} ${onClose ? "" : "opaque"}`}
      onClose={(event) => {
        event.stopPropagation();
        if (onClose) {
          onClose();
        } else {
          dialog.current?.showModal();
        }
      }}
    >
      <div className="panel-head">
        <h2 id={titleId}>{title}</h2>
        {onClose && (
          <button type="button" className="quiet" onClick={onClose}>
            Close
          </button>
        )}
      </div>
      {children}
    </dialog>
  );
}

/** The size of an element, for what is drawn by script. */
export function useSize<T extends Element>(): [React.RefObject<T>, number, number] {
  const element = useRef<T>(null);
  const [[width, height], setSize] = useState<[number, number]>([0, 0]);
  useLayoutEffect(() => {
    const target = element.current;
    if (!target) {
      return;
    }
    const measure = (): void => setSize([target.clientWidth, target.clientHeight]);
    const observer = new ResizeObserver(measure);
    measure();
    observer.observe(target);
    return () => observer.disconnect();
  }, []);
  return [element, width, height];
}
