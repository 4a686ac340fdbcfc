// The heat map: time across, and key ranges down.
import { type PointerEvent, type ReactElement, useRef, useState } from "react";
import { type Bytes, EMPTY, member } from "../lib/bytes";
import { amount, clockTime, timeZone, type Unit } from "../lib/format";
import { useStore } from "../lib/store";
import { Canvas, cellAt, shade, type Surface } from "../ui/canvas";
import { Table } from "../ui/table";
import { Amount, ByteText } from "../ui/text";

export interface Heat {
  from_ms: number;
  step_ms: number;
  rows: { counts: number[] }[];
  missing: string[];
}

export interface Area {
  from: Bytes;
  /** Empty: to the last key. */
  to: Bytes;
  fromMs: number;
  untilMs: number;
}

interface HeatProps {
  heat: Heat;
  unit: Unit;
  area?: Area;
  onSelect: (area: Area) => void;
}

type Cell = [column: number, row: number];
const LABELS_MAX = 16;

const startOf = (heat: Heat, row: number): Bytes => member(heat.rows[row] ?? {}, "start") ?? EMPTY;
const columnCount = (heat: Heat): number => heat.rows[0]?.counts.length ?? 0;

function areaOf(heat: Heat, one: Cell, other: Cell): Area {
  return {
    from: startOf(heat, Math.min(one[1], other[1])),
    to: startOf(heat, Math.max(one[1], other[1]) + 1),
    fromMs: heat.from_ms + Math.min(one[0], other[0]) * heat.step_ms,
    untilMs: heat.from_ms + (Math.max(one[0], other[0]) + 1) * heat.step_ms,
  };
}

export function KeyRange({ from, to }: Pick<Area, "from" | "to">): ReactElement {
  return (
    <>
      {from ? <ByteText bytes={from} /> : "the first key"} up to {to ? <ByteText bytes={to} /> : "the last key"}
    </>
  );
}

function drawHeat(
  { context, width, height, color }: Surface,
  heat: Heat,
  [lowest, highest]: [number, number],
  area?: Area,
): void {
  const x = (column: number): number => Math.round((column * width) / columnCount(heat));
  const y = (row: number): number => Math.round((row * height) / heat.rows.length);
  context.fillStyle = color("accent");
  for (const [row, { counts }] of heat.rows.entries()) {
    for (const [column, count] of counts.entries()) {
      context.globalAlpha = shade(count, lowest, highest);
      context.fillRect(x(column), y(row), x(column + 1) - x(column), y(row + 1) - y(row));
    }
  }
  if (area) {
    const rowsBefore = (key: Bytes): number => heat.rows.filter((_, row) => startOf(heat, row) < key).length;
    const [left = 0, right = 0] = [area.fromMs, area.untilMs].map((ms) => x((ms - heat.from_ms) / heat.step_ms));
    const [top, bottom] = [y(rowsBefore(area.from)), area.to ? y(rowsBefore(area.to)) : height];
    context.globalAlpha = 1;
    context.lineWidth = 1.5;
    context.strokeStyle = color("text");
    context.strokeRect(left, top, right - left, Math.max(2, bottom - top));
  }
}

export function HeatMap({ heat: newest, unit, area, onSelect }: HeatProps): ReactElement {
  const [pointed, setPointed] = useState<Cell>();
  const [anchor, setAnchor] = useState<Cell>();
  useStore(timeZone);
  // The rows change with each response, so the map stands still under the pointer.
  const shown = useRef(newest);
  const heat = (shown.current = pointed ? shown.current : newest);
  const counts = heat.rows.flatMap((row) => row.counts).filter(Boolean);
  const range: [number, number] = [Math.min(...counts), Math.max(...counts)];
  const rate = (count = 0): string => amount((count * 1000) / heat.step_ms, unit);
  const cellOf = (event: PointerEvent): Cell => cellAt(event, columnCount(heat), heat.rows.length);
  const labelStep = Math.ceil(heat.rows.length / LABELS_MAX);
  const pointedArea = pointed && areaOf(heat, anchor ?? pointed, pointed);

  return (
    <div className="heat">
      <div className="heat-keys" aria-hidden="true">
        {heat.rows.map((_, row) => (
          <span key={row}>{row % labelStep === 0 && <ByteText bytes={startOf(heat, row)} limit={40} />}</span>
        ))}
      </div>
      <Canvas
        label="Heat map of key ranges over time. It is also available as a table."
        draw={(surface) => drawHeat(surface, heat, range, anchor ? pointedArea : area)}
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId);
          setAnchor(cellOf(event));
        }}
        onPointerMove={(event) => setPointed(cellOf(event))}
        onPointerUp={(event) => {
          onSelect(areaOf(heat, anchor ?? cellOf(event), cellOf(event)));
          setAnchor(undefined);
        }}
        onPointerCancel={() => setAnchor(undefined)}
        onPointerLeave={() => setPointed(undefined)}
      />
      <div className="heat-axis small muted">
        <span>{clockTime(heat.from_ms)}</span>
        {counts.length > 0 && (
          <span className="legend">
            {rate(range[0])} <i /> <i /> <i /> <i /> {rate(range[1])}
          </span>
        )}
        <span>now</span>
      </div>
      <p className="readout">
        {pointed && pointedArea ? (
          <>
            {clockTime(pointedArea.fromMs)} · {!anchor && `${rate(heat.rows[pointed[1]]?.counts[pointed[0]])} · `}
            <KeyRange {...pointedArea} />
          </>
        ) : (
          "Click or drag over an area to see its keys."
        )}
      </p>
    </div>
  );
}

export function HeatTable({ heat, unit, onSelect }: HeatProps): ReactElement {
  const columns = columnCount(heat);
  const rows = heat.rows.map(({ counts }, row) => ({ counts, area: areaOf(heat, [0, row], [columns - 1, row]) }));
  const rate = (count: number): ReactElement => <Amount value={(count * 1000) / heat.step_ms} unit={unit} />;
  return (
    <div className="heat-table">
      <Table
        label="Key ranges"
        rows={rows}
        columns={[
          { title: "Keys", kind: "wide", cell: ({ area }) => <KeyRange {...area} /> },
          { title: "Mean", kind: "number", cell: ({ counts }) => rate(counts.reduce((a, b) => a + b, 0) / columns) },
          { title: "Peak", kind: "number", cell: ({ counts }) => rate(Math.max(...counts)) },
          {
            title: "Actions",
            kind: "buttons",
            cell: ({ area }) => (
              <button type="button" className="quiet" onClick={() => onSelect(area)}>
                Select
              </button>
            ),
          },
        ]}
      />
    </div>
  );
}
