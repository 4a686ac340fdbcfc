// The column `value` is null for a plain string. People want to see the text, so the console asks for it.
// `with_plain_strings()` in src/query/sql.h does the same for the command line.

const TOKEN = /--.*|'[^']*'|"[^"]*"|\w+|\S/g;
const SHOWN_VALUE = "coalesce(value, cast(value as text)) as value";

/** The query with the text of plain strings in its column `value`. Null: it has no such column. */
export function withPlainStrings(sql: string): string | null {
  const [first, ...tokens] = [...sql.matchAll(TOKEN)].filter(([text]) => !text.startsWith("--"));
  if (first?.[0].toLowerCase() !== "select" || tokens[0]?.[0].toLowerCase() === "distinct") {
    return null;
  }
  let depth = 0;
  let column: RegExpExecArray[] = [];
  for (const token of tokens) {
    const text = token[0].toLowerCase();
    depth += text === "(" ? 1 : text === ")" ? -1 : 0;
    if (depth > 0 || (text !== "," && text !== "from")) {
      column.push(token);
      continue;
    }
    const written = column.map(([part]) => part).join("");
    const isStar = /^((\w+|"[^"]*")\.)?\*$/.test(written);
    if (isStar || written === "value" || written === '"value"') {
      return `${sql.slice(0, column[0]?.index)} ${isStar ? "key, " : ""}${SHOWN_VALUE} ${sql.slice(token.index)}`;
    }
    if (text === "from") {
      break;
    }
    column = [];
  }
  return null;
}
