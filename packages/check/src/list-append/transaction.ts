import { type Scalar, showValue } from "../operation.ts";

/** An append or a read within a transaction. Each element is appended to its key at most once in a history. */
export type ListStep =
  | { readonly f: "append"; readonly key: string; readonly element: Scalar }
  | { readonly f: "read"; readonly key: string; readonly list: readonly Scalar[] };

/** A transaction over lists, as its caller saw it. All lists start empty. */
export interface ListTransaction {
  readonly process: number;
  /** Reads count only if the outcome is `ok`. */
  readonly steps: readonly ListStep[];
  /** With `unknown`, it may commit at any time after its call, or never. */
  readonly outcome: "ok" | "not-applied" | "unknown";
  /** Time of the call, in any unit. */
  readonly invokedAt: number;
  /** Time of the return, in the same unit. It counts only if the outcome is `ok`. */
  readonly returnedAt: number;
  /** Line number of the call in the text that was read. */
  readonly invokedLine?: number;
}

const SHOWN_ELEMENTS_MAX = 12;

/** Names a transaction by its position in the history, from T1. */
export function label(index: number): string {
  return `T${index + 1}`;
}

/** Formats a list. Of a long one it shows the end, where reads differ. */
export function showList(list: readonly Scalar[]): string {
  const hidden = list.length - SHOWN_ELEMENTS_MAX;
  return `[${hidden > 0 ? `…${hidden} more, ` : ""}${list.slice(-SHOWN_ELEMENTS_MAX).map(showValue).join(", ")}]`;
}

export function showTransaction({ process, steps, outcome, invokedLine }: ListTransaction, index: number): string {
  const shown = steps.map((step) =>
    step.f === "append"
      ? `append ${showValue(step.key)} ${showValue(step.element)}`
      : `read ${showValue(step.key)}${outcome === "ok" ? ` → ${showList(step.list)}` : ""}`,
  );
  const line = invokedLine === undefined ? "" : `, line ${invokedLine}`;
  return `${label(index)} (process ${process}${line}, ${outcome}): ${shown.join("; ")}`;
}
