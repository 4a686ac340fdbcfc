// Shows a string value. A large one is loaded on request, and shown and edited in parts.
import { type ReactElement, useMemo, useState } from "react";
import { characterStart, hexDump, slice, toArray } from "../lib/bytes";
import { amount } from "../lib/format";
import { formatJson } from "../lib/json";
import { Choice } from "../ui/layout";
import { ByteText } from "../ui/text";
import { isWhole, type KeyRecord } from "./records";

const PART_BYTES = 256 * 1024;
type Format = "json" | "text" | "hex";

/** The value may have become shorter since the part was chosen. */
export function partOf({ bytes }: KeyRecord, wanted: number): [number, number] {
  const number = Math.min(wanted, Math.max(0, Math.ceil(bytes.length / PART_BYTES) - 1));
  const offset = (at: number): number =>
    at * PART_BYTES < bytes.length ? characterStart(bytes, at * PART_BYTES) : bytes.length;
  return [offset(number), offset(number + 1)];
}

function download({ bytes }: KeyRecord): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([toArray(bytes)], { type: "application/octet-stream" }));
  link.download = "value.bin";
  link.click();
  URL.revokeObjectURL(link.href);
}

interface ValueProps {
  record: KeyRecord;
  part: number;
  onPart: (part: number) => void;
  onLoadAll: () => void;
}

export function Value({ record, part, onPart, onLoadAll }: ValueProps): ReactElement {
  const [wanted, setWanted] = useState<Format>("json");
  const partCount = Math.ceil(record.bytes.length / PART_BYTES);
  const [from, to] = partOf(record, part);
  const isComplete = isWhole(record);
  const bytes = useMemo(() => slice(record.bytes, from, to), [record.bytes, from, to]);
  const json = useMemo(
    () => (isComplete && partCount === 1 ? formatJson(bytes) : null),
    [bytes, isComplete, partCount],
  );
  const format = wanted === "json" && json === null ? "text" : wanted;
  const dump = useMemo(() => (format === "hex" ? hexDump(bytes, from) : ""), [format, bytes, from]);
  const formats: [Format, string][] = [
    ["json", "JSON"],
    ["text", "Text"],
    ["hex", "Hex"],
  ];

  return (
    <>
      <div className="tools">
        <Choice label="Format" value={format} options={formats.slice(json === null ? 1 : 0)} onChange={setWanted} />
        {partCount > 1 && (
          <label className="toggle">
            Part
            <input
              type="number"
              min={1}
              max={partCount}
              value={Math.min(part + 1, partCount)}
              onChange={(event) => onPart(Math.max(0, Math.min(partCount, Math.floor(Number(event.target.value))) - 1))}
            />
            of {partCount}
          </label>
        )}
        {isComplete ? (
          <button type="button" className="quiet" onClick={() => download(record)}>
            Download
          </button>
        ) : (
          <>
            <span className="muted">These are the first {amount(record.bytes.length, "bytes")}.</span>
            <button type="button" onClick={onLoadAll}>
              Load all {amount(record.size, "bytes")}
            </button>
          </>
        )}
      </div>
      <pre className={`value ${format}`} role="group" aria-label="Value" tabIndex={0}>
        {format === "hex" ? (
          dump
        ) : (
          <ByteText bytes={format === "json" && json ? json : bytes} limit={Infinity} keepsLines />
        )}
        {record.size === 0 && <span className="muted">(empty)</span>}
      </pre>
    </>
  );
}
