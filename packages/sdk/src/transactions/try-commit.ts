import { QuorateError } from "@quorate/base";
import {
  type Abort,
  type CommitRequest,
  commitRequests,
  type MachineAccess,
  type MachineSpan,
  type Part,
  PARTS_MAX,
  TRANSACTION_BYTES_MAX,
} from "@quorate/keyed";
import { machineNameOf, type PlannedCommand, type ReadCheck, type Span } from "@quorate/machine";
import { intersect, MAIN_GROUP, positionOf, type RangeHint } from "@quorate/ranges";
import type { Contest } from "./contest.ts";
import { decodeAbortFields, type TryAbort } from "./errors.ts";

/** What `decide` has besides the parts. */
const OVERHEAD_BYTES = 256;

/** A part before it is cut at the bounds of ranges. */
export type Step =
  | { readonly command: PlannedCommand<unknown>; readonly isNegated?: boolean }
  | { readonly machine: string; readonly check: ReadCheck };

export type Tried =
  /** One result for each step; undefined for a read. */
  | { readonly results: readonly unknown[]; readonly abort?: undefined }
  /** `abort.part` is the index of the step, and `span` the piece of it that has failed. */
  | { readonly abort: TryAbort; readonly span: Span };

interface Piece {
  readonly step: number;
  readonly range: RangeHint;
  readonly span: Span;
}

/**
 * Sends the steps as one transaction, once.
 *
 * @param needsResults - if false, the list of results is empty.
 */
export async function tryCommit(contest: Contest, steps: readonly Step[], needsResults: boolean): Promise<Tried> {
  const { router } = contest;
  requireFewParts(steps.length);
  const pieces = await cut(contest, steps);
  requireFewParts(pieces.length);
  // Neither the count of a read (rule 37) nor a shared command can be divided between two owners.
  const divided = pieces.find(
    ({ step }, index) => pieces[index + 1]?.step === step && ("check" in steps[step]! || isShared(steps[step]!)),
  );
  if (divided !== undefined) {
    // After a merge, one group answers the whole read, so none refuses the outdated hint of the other.
    for (const { step, range } of pieces) if (step === divided.step) router.refused(machineOf(steps[step]!), range);
    const abort = { cause: "changed", part: divided.step, reason: "" } as const;
    return { abort: { ...abort, suspects: listSuspects(abort, divided, steps, pieces) }, span: divided.span };
  }
  const request = createRequest(contest, steps, pieces);
  const result = await contest.commit(request, encodeWithinLimit(request));
  if (result === null) return tryCommit(contest, steps, needsResults);
  if (result.kind === "aborted") {
    const failed = pieces[result.abort.part]!;
    const { step, span, range } = failed;
    if (result.abort.cause === "moved")
      for (const each of pieces)
        if (each.range.group === range.group) router.refused(machineOf(steps[each.step]!), each.range);
    return {
      abort: {
        ...result.abort,
        part: step,
        fields: decodeAbortFields(result.abort),
        suspects: listSuspects(result.abort, failed, steps, pieces),
      },
      span,
    };
  }
  if (result.kind !== "committed") throw new TypeError(`sent a transaction, and got ${result.kind}`);
  // A read of level `session` then finds the intent or its changes.
  for (const { group, revision } of result.votes) router.noteRevision(group, revision);
  router.noteRevision(request.groups[0]!.group, result.revision);
  if (!needsResults) return { results: [] };
  const encoded = steps.map((): Uint8Array[] => []);
  for (const { index, bytes } of result.results.toSorted((one, other) => one.index - other.index))
    encoded[pieces[index]!.step]!.push(bytes);
  return {
    results: steps.map((step, index) => ("command" in step ? step.command.decode(encoded[index]!) : undefined)),
  };
}

export function accessOf({ address, span, onlyReads = false }: PlannedCommand<unknown>): MachineAccess {
  return { machine: machineNameOf(address), span, writes: !onlyReads };
}

export function requireFewParts(parts: number): void {
  if (parts <= PARTS_MAX) return;
  throw new QuorateError(
    "TOO_LARGE",
    `The transaction has more than ${PARTS_MAX} parts, so it was not sent. Split it.`,
    { outcome: "not-applied", detail: { parts, partsMax: PARTS_MAX } },
  );
}

async function cut({ router, remaining }: Contest, steps: readonly Step[]): Promise<Piece[]> {
  const pieces: Piece[] = [];
  for (const [index, step] of steps.entries()) {
    const machine = machineOf(step);
    const { span } = "check" in step ? step.check : step.command;
    const cached = router.find(machine, span.from);
    // An empty span has no owner, but its command still has a result.
    const ranges =
      cached !== null && span.end <= cached.end
        ? [cached]
        : span.from < span.end
          ? await router.owners(machine, span, remaining())
          : [await router.locate(machine, span.from, remaining())];
    for (const range of ranges) {
      if (range.group === MAIN_GROUP) {
        const message = `The rooms of machine "${machine}" stem from a release without groups, and cannot take part in transactions. Copy them to a new machine.`;
        throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine } });
      }
      const piece = ranges.length === 1 ? span : intersect(span, range);
      const last = pieces.at(-1);
      if (last?.step !== index || last.range.group !== range.group) pieces.push({ step: index, range, span: piece });
      else
        pieces[pieces.length - 1] = {
          ...last,
          range: { ...last.range, end: range.end },
          span: { from: last.span.from, end: piece.end },
        };
    }
  }
  return pieces;
}

/** A group that is blocked names only its first part. Keys that the transaction writes conflict more often. */
function listSuspects(
  { cause }: Abort,
  failed: Piece,
  steps: readonly Step[],
  pieces: readonly Piece[],
): MachineSpan[] {
  const suspects = cause === "blocked" ? pieces.filter(({ range }) => range.group === failed.range.group) : [failed];
  return suspects
    .sort((one, other) => Number("check" in steps[one.step]!) - Number("check" in steps[other.step]!))
    .map(({ step, span }) => ({ machine: machineOf(steps[step]!), span }));
}

function createRequest(
  { claim: { claimant }, patienceMs }: Contest,
  steps: readonly Step[],
  pieces: readonly Piece[],
): Extract<CommitRequest, { kind: "commit" }> {
  const byGroup = new Map<number, Part[]>();
  for (const [index, { step, range, span }] of pieces.entries()) {
    byGroup.getOrInsert(range.group, []).push(toPart(steps[step]!, index, span));
  }
  const groups = [...byGroup].sort(([one], [other]) => one - other).map(([group, parts]) => ({ group, parts }));
  const shared = pieces.filter(({ step }) => isShared(steps[step]!));
  if (shared.length === 0)
    return { kind: "commit", groups, claimant, patienceMs, line: chooseLine(steps, pieces, groups[0]?.group) };
  // The coordinator stores no intent, so its shared keys stay free for other transactions (log rule 21).
  const coordinator = Math.min(...shared.map(({ range }) => range.group));
  groups.sort((one, other) => Number(other.group === coordinator) - Number(one.group === coordinator));
  // Clients know different entries of a log, so only the ends of their spans are equal.
  const [reserved] = shared.flatMap(({ range, span }) => (range.group === coordinator ? [] : span.end)).sort();
  const line = reserved === undefined ? chooseLine(steps, pieces, coordinator) : positionOf(reserved);
  return { kind: "commit", groups, claimant, patienceMs, line };
}

function isShared(step: Step): boolean {
  return "command" in step && step.command.shared !== undefined;
}

/** Reads and conditions have no line, because they do not block each other. */
function chooseLine(steps: readonly Step[], pieces: readonly Piece[], coordinator?: number): number | undefined {
  for (const { step: index, range, span } of pieces) {
    const step = steps[index]!;
    if (range.group !== coordinator && "command" in step && step.command.expected === undefined)
      return positionOf(`${machineOf(step)} ${span.from}`);
  }
  return undefined;
}

function toPart(step: Step, index: number, piece: Span): Part {
  if ("check" in step) return { kind: "read", index, machine: step.machine, ...step.check };
  const { command, isNegated = false } = step;
  return {
    kind: "command",
    index,
    address: command.address,
    command: command.encode(piece),
    expected: command.expected ?? null,
    isNegated,
  };
}

function encodeWithinLimit(request: CommitRequest): Uint8Array {
  const bytes = commitRequests.encode(request);
  const bytesMax = TRANSACTION_BYTES_MAX - OVERHEAD_BYTES;
  if (bytes.length <= bytesMax) return bytes;
  const message = `The transaction has ${bytes.length} bytes, and the limit is ${bytesMax}, so it was not sent. Split it.`;
  throw new QuorateError("TOO_LARGE", message, { outcome: "not-applied", detail: { bytes: bytes.length, bytesMax } });
}

function machineOf(step: Step): string {
  return "check" in step ? step.machine : machineNameOf(step.command.address);
}
