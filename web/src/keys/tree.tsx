// Draws only the rows that are in view.
import { type KeyboardEvent, type ReactElement, useEffect, useState } from "react";
import { type Bytes, characterStart, slice } from "../lib/bytes";
import { counted } from "../lib/format";
import { useSize } from "../ui/layout";
import { Amount, ByteText } from "../ui/text";
import type { Listed } from "./records";
import type { Row } from "./rows";

const ROW_HEIGHT = 32;
const SPARE_ROWS = 8;
const SHOWN_PREFIX_BYTES = 20;

interface TreeProps {
  rows: Row[];
  isSearch: boolean;
  isSelected: (row: Row) => boolean;
  isChanged: (row: Row) => boolean;
  onActivate: (row: Row) => void;
}

export function Size({ record }: { record: Listed }): ReactElement {
  return record.type === "string" ? (
    <Amount value={record.size} unit="bytes" />
  ) : (
    <span className="amount">
      <span className="unit">{record.type}</span> {record.size !== undefined && <Amount value={record.size} />}
    </span>
  );
}

function Name({ name, parent }: { name: Bytes; parent: Bytes }): ReactElement {
  const split = characterStart(name, parent.length);
  const start = split > SHOWN_PREFIX_BYTES ? characterStart(name, split - SHOWN_PREFIX_BYTES) : 0;
  return (
    <span className="name">
      <span className="muted">
        {start > 0 && "…"}
        {name ? <ByteText bytes={slice(name, start, split)} /> : "(empty key)"}
      </span>
      <ByteText bytes={slice(name, split)} limit={120} />
    </span>
  );
}

function RowContent({ row, isSearch }: { row: Row; isSearch: boolean }): ReactElement {
  if (row.kind === "more") {
    return (
      <span className="name link">{isSearch ? `Searched ${counted(row.examined, "key")}. Continue` : "Show more"}</span>
    );
  }
  return (
    <>
      <Name name={row.name} parent={row.parent} />
      {row.kind === "key" && (
        <span className="small">
          <Size record={row.record} />
        </span>
      )}
    </>
  );
}

export function Tree({ rows, isSearch, isSelected, isChanged, onActivate }: TreeProps): ReactElement {
  const [box, , height] = useSize<HTMLDivElement>();
  const [scrollTop, setScrollTop] = useState(0);
  const [active, setActive] = useState(0);
  const first = Math.max(0, Math.floor(scrollTop / ROW_HEIGHT) - SPARE_ROWS);
  const shown = rows.slice(first, first + Math.ceil(height / ROW_HEIGHT) + 2 * SPARE_ROWS);

  const moveTo = (wanted: number): void => {
    const at = Math.max(0, Math.min(rows.length - 1, wanted));
    const element = box.current;
    setActive(at);
    element?.scrollTo(
      0,
      Math.min(at * ROW_HEIGHT, Math.max(element.scrollTop, (at + 1) * ROW_HEIGHT - element.clientHeight)),
    );
  };
  const selectedAt = rows.findIndex(isSelected);
  const selectedName = rows[selectedAt]?.name;
  useEffect(() => {
    if (selectedAt >= 0) {
      moveTo(selectedAt);
    }
    // eslint-disable-next-line react-hooks/exhaustive-deps -- new rows above the selection must not scroll
  }, [selectedName]);

  const onKeyDown = (event: KeyboardEvent): void => {
    const row = rows[active];
    const page = Math.floor(height / ROW_HEIGHT);
    const isOpen = row?.kind === "folder" ? row.isOpen : undefined;
    const parentAt = rows.findIndex((each) => each.kind === "folder" && each.name === row?.parent);
    const targets: Record<string, number | undefined> = {
      ArrowDown: active + 1,
      ArrowUp: active - 1,
      PageDown: active + page,
      PageUp: active - page,
      Home: 0,
      End: rows.length - 1,
      ArrowRight: isOpen === false ? undefined : active + (isOpen ? 1 : 0),
      ArrowLeft: isOpen ? undefined : parentAt < 0 ? active : parentAt,
      Enter: undefined,
      " ": undefined,
    };
    if (row && event.key in targets) {
      event.preventDefault();
      const target = targets[event.key];
      if (target === undefined) {
        onActivate(row);
      } else {
        moveTo(target);
      }
    }
  };

  return (
    <div
      ref={box}
      className="tree"
      role="tree"
      aria-label="Keys"
      tabIndex={0}
      aria-activedescendant={shown[active - first] && `row-${active}`}
      onScroll={(event) => setScrollTop(event.currentTarget.scrollTop)}
      onKeyDown={onKeyDown}
    >
      <div style={{ height: rows.length * ROW_HEIGHT, paddingTop: first * ROW_HEIGHT }}>
        {shown.map((row, offset) => (
          <div
            key={row.kind + row.name}
            id={`row-${first + offset}`}
            role="treeitem"
            aria-level={row.depth + 1}
            aria-expanded={row.kind === "folder" ? row.isOpen : undefined}
            aria-selected={isSelected(row)}
            className={first + offset === active ? "row active" : "row"}
            style={{ paddingLeft: 24 + Math.min(row.depth, 10) * 16 }}
            onClick={() => {
              setActive(first + offset);
              onActivate(row);
            }}
          >
            <RowContent row={row} isSearch={isSearch} />
            {isChanged(row) && <span className="changed small">changed</span>}
          </div>
        ))}
      </div>
    </div>
  );
}
