import { type ReactElement, type ReactNode, useRef } from "react";

export interface Column<Row> {
  title: string;
  cell: (row: Row) => ReactNode;
  /** Numbers and buttons are aligned to the right. The title of buttons is only read aloud. */
  kind?: "number" | "buttons" | "wide";
}

interface TableProps<Row> {
  label: string;
  rows: Row[];
  columns: (Column<Row> | false)[];
  /** With it, rows keep their order while the pointer is over the table. */
  idOf?: (row: Row) => string | number;
}

export function Table<Row>({ label, rows, columns, idOf }: TableProps<Row>): ReactElement {
  const isPointedAt = useRef(false);
  const places = useRef(new Map<string | number, number>());
  const keyed = rows.map((row, at) => ({ row, id: idOf?.(row) ?? at }));
  if (isPointedAt.current && idOf) {
    const placeOf = (id: string | number): number => places.current.get(id) ?? places.current.size;
    keyed.sort((one, other) => placeOf(one.id) - placeOf(other.id));
  }
  places.current = new Map(keyed.map(({ id }, at) => [id, at]));
  const shown = columns.filter((column) => column !== false);
  return (
    <div
      className="table"
      role="group"
      aria-label={label}
      tabIndex={0}
      onPointerMove={(event) => (isPointedAt.current = event.pointerType === "mouse")}
      onPointerLeave={() => (isPointedAt.current = false)}
    >
      <table>
        <thead>
          <tr>
            {shown.map(({ title, kind }) => (
              <th key={title} className={kind} scope="col">
                <span className={kind === "buttons" ? "hidden" : undefined}>{title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {keyed.map(({ row, id }) => (
            <tr key={id}>
              {shown.map(({ title, kind, cell }) => (
                <td key={title} className={kind}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
