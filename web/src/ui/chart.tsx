import type { KeyboardEvent, PointerEvent, ReactElement } from "react";
import type { ClusterEvent, Values } from "../lib/cluster";
import { amount, clockTime, type Unit } from "../lib/format";
import { useSize } from "./layout";

type Scale = (value: number) => number;

/** Missing values are gaps. A point between two gaps becomes a short dash. */
function linePath(values: Values, x: Scale, y: Scale): string {
  return values
    .map((value, at) => {
      const point = `${x(at).toFixed(1)} ${y(value ?? 0).toFixed(1)}`;
      const start = (values[at + 1] ?? null) === null ? `M${point}m-2 0h4` : `M${point}`;
      return value === null ? "" : (values[at - 1] ?? null) === null ? start : `L${point}`;
    })
    .join("");
}

function bandPath(lowest: Values, highest: Values, x: Scale, y: Scale): string {
  const side = (values: Values, at: number): string => `${x(at).toFixed(1)} ${y(values[at] ?? 0).toFixed(1)}`;
  return highest
    .map((value, at) =>
      value === null || (highest[at + 1] ?? null) === null
        ? ""
        : `M${side(highest, at)}L${side(highest, at + 1)}L${side(lowest, at + 1)}L${side(lowest, at)}Z`,
    )
    .join("");
}

const highestOf = (lists: Values[]): number => Math.max(0, ...lists.map((values) => Math.max(...values.map(Number))));

/** The top of an axis: a round number whose half is round too. */
function roundUp(value: number, unit: Unit): number {
  const base = unit.startsWith("bytes") ? 1024 ** Math.floor(Math.log(Math.max(1, value)) / Math.log(1024)) : 1;
  const power = 10 ** Math.floor(Math.log10(Math.max(1, value / base)));
  return base * power * ([2, 4, 6, 8, 10].find((factor) => factor * power * base >= value) ?? 10);
}

/** The newest value, unless the series has ended before the last two steps. */
export const lastValue = (values: Values): number | null => values.at(-1) ?? values.at(-2) ?? null;

export function Sparkline({ values, unit }: { values: Values; unit?: Unit }): ReactElement {
  const top = unit === "percent" ? 100 : highestOf([values]) || 1;
  const path = linePath(
    values,
    (at) => (at * 100) / Math.max(1, values.length - 1),
    (value) => 30 - (value * 27) / top,
  );
  return (
    <svg className="sparkline" viewBox="0 0 100 32" preserveAspectRatio="none" aria-hidden="true">
      <path className="grid" d="M0 30H100" />
      <path className="line" d={path} />
    </svg>
  );
}

export interface ChartProps {
  title: string;
  unit: Unit;
  fromMs: number;
  stepMs: number;
  lines: { name: string; values: Values }[];
  band?: [Values, Values];
  events: ClusterEvent[];
  /** The index of a step, shared by all charts. */
  cursor: number | null;
  onCursor: (cursor: number | null) => void;
}

const HEIGHT = 160;
const MARGIN = { left: 64, right: 136, top: 8, bottom: 24 };
const LABEL_HEIGHT = 14;

/** Moves labels apart, and keeps them above the time axis. */
function spread(wanted: number[]): number[] {
  const order = wanted.map((y, at) => ({ y, at })).sort((one, other) => other.y - one.y);
  const placed: number[] = [];
  let limit = HEIGHT - MARGIN.bottom;
  for (const [rank, { y, at }] of order.entries()) {
    placed[at] = Math.max(Math.min(y, limit), MARGIN.top + (order.length - 1 - rank) * LABEL_HEIGHT);
    limit = placed[at] - LABEL_HEIGHT;
  }
  return placed;
}

export function Chart({
  title,
  unit,
  fromMs,
  stepMs,
  lines,
  band,
  events,
  cursor,
  onCursor,
}: ChartProps): ReactElement {
  const [box, width] = useSize<HTMLDivElement>();
  const last = Math.max(1, (lines[0]?.values.length ?? 0) - 1);
  const right = Math.max(MARGIN.left + 1, width - MARGIN.right);
  const bottom = HEIGHT - MARGIN.bottom;
  const top = roundUp(highestOf([...lines.map((line) => line.values), band?.[1] ?? []]), unit);
  const x: Scale = (at) => MARGIN.left + (at * (right - MARGIN.left)) / last;
  const y: Scale = (value) => bottom - (value * (bottom - MARGIN.top)) / top;
  const clamp = (at: number): number => Math.max(0, Math.min(last, at));
  const labelYs = spread(lines.map(({ values }) => y(lastValue(values) ?? 0)));

  const point = (event: PointerEvent): void => {
    const offset = event.clientX - event.currentTarget.getBoundingClientRect().left - MARGIN.left;
    onCursor(clamp(Math.round((offset * last) / (right - MARGIN.left))));
  };
  const move = (event: KeyboardEvent): void => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (step !== undefined) {
      event.preventDefault();
      onCursor(clamp((cursor ?? last) + step));
    }
  };
  return (
    <div ref={box} className="chart">
      <svg
        width={width}
        height={HEIGHT}
        role="img"
        aria-label={`Chart: ${title}. The arrow keys move the cursor.`}
        tabIndex={0}
        onPointerMove={point}
        onPointerLeave={() => onCursor(null)}
        onKeyDown={move}
        onBlur={() => onCursor(null)}
      >
        {[0, top / 2, top].map((value) => (
          <g key={value}>
            <path className="grid" d={`M${MARGIN.left} ${y(value)}H${right}`} />
            <text x={MARGIN.left - 8} y={y(value) + 4} textAnchor="end">
              {value === 0 ? 0 : amount(value, unit)}
            </text>
          </g>
        ))}
        {[0, last].map((at) => (
          <text key={at} x={x(at)} y={HEIGHT - 4} textAnchor={at === 0 ? "start" : "end"}>
            {clockTime(fromMs + at * stepMs)}
          </text>
        ))}
        {band && <path className="band" d={bandPath(band[0], band[1], x, y)} />}
        {events.map((event, at) => (
          <path
            key={at}
            className={event.problem ? "event problem" : "event"}
            d={`M${x(clamp((event.at_ms - fromMs) / stepMs))} ${bottom}v7`}
          />
        ))}
        {cursor !== null && <path className="cursor" d={`M${x(cursor)} ${MARGIN.top}V${bottom}`} />}
        {lines.map(({ name, values }, at) => {
          const value = cursor === null ? lastValue(values) : (values[cursor] ?? null);
          const labelY = labelYs[at] ?? 0;
          return (
            <g key={name} className={`series-${at}`}>
              <path className="line" d={linePath(values, x, y)} />
              <path className="line" d={`M${right + 6} ${labelY}h10`} />
              <text className="label" x={right + 20} y={labelY + 4}>
                <title>{name}</title>
                <tspan fontWeight={600}>{name.length > 7 ? `…${name.slice(-5)}` : name}</tspan>{" "}
                {value === null ? "–" : amount(value, unit)}
              </text>
            </g>
          );
        })}
      </svg>
    </div>
  );
}
