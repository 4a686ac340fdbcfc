// Users, roles and API keys.
import type { ReactElement, ReactNode } from "react";
import { request } from "../lib/api";
import { EMPTY, escaped, member, parseEscaped } from "../lib/bytes";
import { commandLine, dateTime, flag, serverNow, type Word } from "../lib/format";
import { useGet } from "../lib/resource";
import { lacks, useCaller } from "../lib/session";
import { type Action, ActionButton, type Entered, type Field, Secret } from "../ui/action";
import { Empty, Loaded, Panel } from "../ui/layout";
import { Table } from "../ui/table";
import { Mark } from "../ui/text";

/** A role that is given to somebody, or a grant of a role. */
interface Rule {
  keyspace: string;
  role?: string;
  verbs?: string[];
  exact?: boolean;
}

interface User {
  name: string;
  disabled: boolean;
  passwords: number;
  roles: Rule[];
  grants: Rule[];
  command_rules: unknown[];
}

interface Role {
  name: string;
  built_in: boolean;
  grants: Rule[];
}

const SCOPE_FIELDS: Field[] = [
  { name: "keyspace", label: "Only in this keyspace", isOptional: true },
  { name: "prefix", label: "Only for keys with this prefix", isOptional: true },
];
const NAME_FIELD: Field = { name: "name", label: "Name" };

const roleFields = (roles: string[]): Field[] => [
  { name: "role", label: "Role", options: roles, initial: "reader" },
  ...SCOPE_FIELDS,
];
const scopeOf = (entered: Entered): Rule & { prefix_base64: string } => ({
  keyspace: entered("keyspace").trim() || "*",
  prefix_base64: btoa(parseEscaped(entered("prefix"))),
});
const assignmentOf = (entered: Entered): Rule => ({ role: entered("role"), ...scopeOf(entered) });
const grantOf = (entered: Entered): Rule => ({
  verbs: entered("verbs")
    .split(/[\s,]+/)
    .filter(Boolean),
  ...scopeOf(entered),
});

function ruleWords(rule: Rule): Word[] {
  const bytesFlag = (name: string, bytes = EMPTY): Word[] => (bytes ? [name, { bytes }] : []);
  return [
    ...flag("--role", rule.role),
    rule.verbs?.join(","),
    ...flag("--keyspace", rule.keyspace === "*" ? "" : rule.keyspace),
    ...bytesFlag(rule.exact ? "--exact-key" : "--prefix", member(rule, "prefix")),
    ...bytesFlag("--channel", member(rule, "channel")),
  ];
}

function ruleText(rule: Rule): string {
  const [prefix, channel] = [member(rule, "prefix"), member(rule, "channel")];
  const place = [
    rule.keyspace !== "*" && `in ${rule.keyspace}`,
    prefix && `on ${escaped(prefix)}${rule.exact ? " (one key)" : "*"}`,
    channel && `on channels ${escaped(channel)}`,
  ];
  return [rule.role ?? rule.verbs?.join(", "), ...place].filter(Boolean).join(" ");
}

/** Changes the access rules. Returns what the user must see of the response. */
async function change(method: string, kind: string, name: string | null, body?: object): Promise<ReactNode> {
  const path = `v1/security/${kind}${name === null ? "" : `/${encodeURIComponent(name)}`}`;
  const { password, key, silent_nodes } = await request<{ password?: string; key?: string; silent_nodes: string[] }>(
    path,
    { method, body },
  );
  const secret = password ?? key;
  return (
    (secret !== undefined || silent_nodes.length > 0) && (
      <>
        {secret && <Secret label={password ? "password" : "API key"} text={secret} />}
        {silent_nodes.length > 0 && (
          <p>The change is made. These nodes have not confirmed it yet: {silent_nodes.join(", ")}.</p>
        )}
      </>
    )
  );
}

/** The name is that of the user or role, or null if it is entered. */
function grantAction(
  kind: "user" | "role",
  name: string | null,
  fields: Field[],
  ruleOf: (entered: Entered) => Rule,
): Action {
  const nameOf = (entered: Entered): string => name ?? entered("name").trim();
  return {
    title: name === null ? "Add a role" : `Grant to ${name}`,
    fields: name === null ? [NAME_FIELD, ...fields] : fields,
    command: (entered) => commandLine("kvstore", kind, "grant", nameOf(entered), ...ruleWords(ruleOf(entered))),
    submitLabel: name === null ? "Add" : "Grant",
    run: (entered) => change("PATCH", `${kind}s`, nameOf(entered), { grant: [ruleOf(entered)] }),
  };
}

function revokeAction(kind: "user" | "role", name: string, rules: Rule[]): Action {
  const ruleOf = (entered: Entered): Rule[] => rules.filter((rule) => ruleText(rule) === entered("rule")).slice(0, 1);
  return {
    title: `Revoke from ${name}`,
    fields: [{ name: "rule", label: kind === "user" ? "Role" : "Grant", options: rules.map(ruleText) }],
    command: (entered) => commandLine("kvstore", kind, "revoke", name, ...ruleOf(entered).flatMap(ruleWords)),
    submitLabel: "Revoke",
    run: (entered) => change("PATCH", `${kind}s`, name, { revoke: ruleOf(entered) }),
  };
}

function removeAction(kind: "user" | "role" | "key", name: string): Action {
  const verb = kind === "key" ? "Revoke" : "Remove";
  return {
    title: `${verb} the ${kind === "key" ? "API key" : kind} ${name}`,
    confirmation: name,
    command: () => commandLine("kvstore", kind === "key" ? "api-key" : kind, verb.toLowerCase(), name),
    submitLabel: verb,
    run: () => change("DELETE", `${kind}s`, name),
  };
}

function Buttons({
  actions,
  isQuiet = true,
}: {
  actions: ([string, () => Action] | false)[];
  isQuiet?: boolean;
}): ReactElement {
  const missing = lacks(useCaller(), "secure");
  return (
    <>
      {actions
        .filter((each) => each !== false)
        .map(([label, action]) => (
          <ActionButton key={label} className={isQuiet ? "quiet" : undefined} lacks={missing} action={action}>
            {label}…
          </ActionButton>
        ))}
    </>
  );
}

function Rules({ rules }: { rules: Rule[] }): ReactElement {
  return (
    <>
      {rules.map((rule, at) => (
        <div key={at}>{ruleText(rule)}</div>
      ))}
    </>
  );
}

function useRoleNames(): string[] {
  return useGet<{ roles: Role[] }>("v1/security/roles").data?.roles.map((role) => role.name) ?? ["reader"];
}

export function Users(): ReactElement {
  const users = useGet<{ users: User[] }>("v1/security/users");
  const fields = roleFields(useRoleNames());
  const add = (): Action => ({
    title: "Add a user",
    text: "The user gets a generated password.",
    fields: [NAME_FIELD, ...fields],
    command: (entered) => commandLine("kvstore", "user", "add", entered("name"), ...ruleWords(assignmentOf(entered))),
    submitLabel: "Add",
    run: (entered) => change("POST", "users", null, { name: entered("name").trim(), roles: [assignmentOf(entered)] }),
  });
  const newPassword = (name: string): Action => ({
    title: `Generate a new password for ${name}`,
    text: "The old password and all logins that used it stop working.",
    confirmation: name,
    command: () => commandLine("kvstore", "user", "passwd", name),
    submitLabel: "Generate",
    run: () => change("PATCH", "users", name, { password: true }),
  });
  const toggle = ({ name, disabled }: User, verb: string): Action => ({
    title: `${verb} ${name}`,
    command: () => commandLine("kvstore", "user", verb.toLowerCase(), name),
    submitLabel: verb,
    run: () => change("PATCH", "users", name, { disabled: !disabled }),
  });
  const buttons = (user: User): ReactElement => {
    const verb = user.disabled ? "Enable" : "Disable";
    return (
      <Buttons
        actions={[
          ["Grant", () => grantAction("user", user.name, fields, assignmentOf)],
          user.roles.length > 0 && ["Revoke", () => revokeAction("user", user.name, user.roles)],
          ["New password", () => newPassword(user.name)],
          [verb, () => toggle(user, verb)],
          ["Remove", () => removeAction("user", user.name)],
        ]}
      />
    );
  };
  const rights = (user: User): ReactNode =>
    user.command_rules.length > 0 ? (
      "Redis ACL rules"
    ) : (
      <Rules rules={user.roles.length > 0 ? user.roles : user.grants} />
    );
  return (
    <Panel title="Users" tools={<Buttons isQuiet={false} actions={[["Add a user", add]]} />}>
      <Loaded from={users}>
        {(data) => (
          <Table
            label="Users"
            rows={data.users}
            columns={[
              { title: "Name", cell: (user) => user.name },
              {
                title: "Login",
                cell: (user) =>
                  user.disabled ? <Mark level="note">disabled</Mark> : user.passwords > 0 ? "password" : "no password",
              },
              { title: "Roles", kind: "wide", cell: rights },
              { title: "Actions", kind: "buttons", cell: buttons },
            ]}
          />
        )}
      </Loaded>
    </Panel>
  );
}

export function Roles(): ReactElement {
  const roles = useGet<{ roles: Role[] }>("v1/security/roles");
  const fields = [
    { name: "verbs", label: "Permissions", hint: "list, read, write, link, observe, operate, backup, audit" },
    ...SCOPE_FIELDS,
  ];
  const buttons = ({ name, built_in, grants }: Role): ReactElement =>
    built_in ? (
      <span className="muted">built in</span>
    ) : (
      <Buttons
        actions={[
          ["Grant", () => grantAction("role", name, fields, grantOf)],
          grants.length > 0 && ["Revoke", () => revokeAction("role", name, grants)],
          ["Remove", () => removeAction("role", name)],
        ]}
      />
    );
  return (
    <Panel
      title="Roles"
      tools={<Buttons isQuiet={false} actions={[["Add a role", () => grantAction("role", null, fields, grantOf)]]} />}
    >
      <Loaded from={roles}>
        {(data) => (
          <Table
            label="Roles"
            rows={data.roles}
            columns={[
              { title: "Name", cell: (role) => role.name },
              { title: "Permissions", kind: "wide", cell: (role) => <Rules rules={role.grants} /> },
              { title: "Actions", kind: "buttons", cell: buttons },
            ]}
          />
        )}
      </Loaded>
    </Panel>
  );
}

export function ApiKeys(): ReactElement {
  const keys = useGet<{ keys: { name: string; expires_at_ms: number; roles: Rule[] }[] }>("v1/security/keys");
  const fields = [
    NAME_FIELD,
    ...roleFields(useRoleNames()),
    { name: "expires", label: "Expires after", hint: "90d", isOptional: true },
  ];
  const create = (): Action => ({
    title: "Create an API key",
    fields,
    command: (entered) =>
      commandLine(
        "kvstore",
        "api-key",
        "create",
        entered("name"),
        ...ruleWords(assignmentOf(entered)),
        ...flag("--expires", entered("expires")),
      ),
    submitLabel: "Create",
    run: (entered) =>
      change("POST", "keys", null, {
        name: entered("name").trim(),
        roles: [assignmentOf(entered)],
        expires: entered("expires").trim() || undefined,
      }),
  });
  const expiry = (ms: number): ReactNode =>
    ms === 0 ? "never" : ms < serverNow() ? <Mark level="warning">expired</Mark> : dateTime(ms);
  return (
    <Panel title="API keys" tools={<Buttons isQuiet={false} actions={[["Create an API key", create]]} />}>
      <Loaded from={keys}>
        {(data) =>
          data.keys.length === 0 ? (
            <Empty command="kvstore api-key create reports --role reader --expires 90d">There are no API keys.</Empty>
          ) : (
            <Table
              label="API keys"
              rows={data.keys}
              columns={[
                { title: "Name", cell: (key) => key.name },
                { title: "Expires", cell: (key) => expiry(key.expires_at_ms) },
                { title: "Roles", kind: "wide", cell: (key) => <Rules rules={key.roles} /> },
                {
                  title: "Actions",
                  kind: "buttons",
                  cell: (key) => <Buttons actions={[["Revoke", () => removeAction("key", key.name)]]} />,
                },
              ]}
            />
          )
        }
      </Loaded>
    </Panel>
  );
}
