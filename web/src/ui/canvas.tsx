import { type CanvasHTMLAttributes, type PointerEvent, type ReactElement, useEffect, useRef } from "react";
import { theme } from "../lib/theme";
import { useStore } from "../lib/store";
import { useSize } from "./layout";

export interface Surface {
  context: CanvasRenderingContext2D;
  width: number;
  height: number;
  /** A colour of the theme, such as "accent". */
  color: (name: string) => string;
}

interface CanvasProps extends CanvasHTMLAttributes<HTMLCanvasElement> {
  label: string;
  draw: (surface: Surface) => void;
}

/** Fills its parent, and is drawn again on each render. */
export function Canvas({ label, draw, ...attributes }: CanvasProps): ReactElement {
  const [box, width, height] = useSize<HTMLDivElement>();
  const canvas = useRef<HTMLCanvasElement>(null);
  useStore(theme);
  useEffect(() => {
    const context = canvas.current?.getContext("2d");
    if (context) {
      context.canvas.width = width * devicePixelRatio;
      context.canvas.height = height * devicePixelRatio;
      context.scale(devicePixelRatio, devicePixelRatio);
      const style = getComputedStyle(context.canvas);
      context.font = `12px ${style.fontFamily}`;
      draw({ context, width, height, color: (name) => style.getPropertyValue(`--${name}`) });
    }
  });
  return (
    <div ref={box} className="canvas">
      <canvas ref={canvas} role="img" aria-label={label} {...attributes} />
    </div>
  );
}

/** The column and row under the pointer, in a grid that fills the element. */
export function cellAt(event: PointerEvent | React.MouseEvent, columns: number, rows = 1): [number, number] {
  const box = event.currentTarget.getBoundingClientRect();
  const index = (share: number, count: number): number => Math.max(0, Math.min(count - 1, Math.floor(share * count)));
  return [index((event.clientX - box.left) / box.width, columns), index((event.clientY - box.top) / box.height, rows)];
}

/** How strongly the accent is drawn for a value, on a logarithmic scale from `lowest` to `highest`. */
export function shade(value: number, lowest: number, highest: number): number {
  const share = highest > lowest ? Math.log(value / lowest) / Math.log(highest / lowest) : 0.5;
  return value > 0 ? 0.1 + 0.9 * Math.max(0, share) : 0;
}
