import { APP_MACHINE, commandOf, NO_BYTES, runRecordCodec } from "@quorate/app";
import { crc32c, encodeCbor, type QueuedRequestId, QuorateError, type RequestId } from "@quorate/base";
import type { Done } from "@quorate/log";
import type { RunRecordPiece } from "@quorate/keyed";
import type { Reply } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import type { Bugs } from "../runtime/bugs.ts";

/** What a command has besides its piece. A run record of this size is no larger than what would stand for it. */
const OVERHEAD_BYTES = 64;

/** A command, of which `rebuild` replaces the calls. */
export interface Envelope {
  readonly request: RequestId;
  readonly releasedTo: number;
  readonly machine: string;
  rebuild(replacements: readonly Uint8Array[]): Uint8Array;
}

export type KeyedRunRecord = readonly [key: string, record: Uint8Array];

export interface RunRecordSenderContext {
  readonly served: ServedReplica;
  readonly bugs: Bugs;
  readonly commandBytesMax: () => number;
  /** Returns a number that no other request without a session has. */
  readonly nextNonce: () => number;
}

/**
 * Submits run records to the log of a group. Those that do not fit into a command go ahead in pieces (deploy rule 15).
 */
export class RunRecordSender {
  readonly #context: RunRecordSenderContext;
  /** The log keeps the pieces of one command at a time. */
  #lastUpload: Promise<unknown> = Promise.resolve();

  constructor(context: RunRecordSenderContext) {
    this.#context = context;
  }

  send(envelope: Envelope, records: readonly KeyedRunRecord[], done: Done<Reply>): void {
    const { served, bugs, commandBytesMax } = this.#context;
    const command = envelope.rebuild(records.map(([key, record]) => commandOf(key, record)));
    if (command.length <= commandBytesMax())
      return served.submit(inLane(envelope.request), envelope.releasedTo, envelope.machine, command, done);
    this.#lastUpload = this.#lastUpload
      .then(() => this.#sendInPieces(envelope, records))
      .then(
        (reply) => done(null, reply),
        (error: unknown) => done(bugs.triage("runs", error), undefined as never),
      );
  }

  /** The run record of a timer needs no session, because it applies to one state only. */
  sendFiring(firing: KeyedRunRecord, done: Done<Reply>): void {
    this.send(this.#withoutSession(), [firing], done);
  }

  async #sendInPieces(envelope: Envelope, records: readonly KeyedRunRecord[]): Promise<Reply> {
    // An earlier leader may have left some.
    await this.#sendPiece({ outcomePiece: 0, bytes: NO_BYTES });
    const commands: Uint8Array[] = [];
    for (const [key, record] of records)
      commands.push(commandOf(key, record.length <= OVERHEAD_BYTES ? record : await this.#upload(record)));
    const reply = this.#submit(envelope, commands);
    const cleared = this.#sendPiece({ outcomePiece: 0, bytes: NO_BYTES });
    await Promise.allSettled([reply, cleared]);
    return reply;
  }

  /** Returns what stands for the run record. */
  async #upload(record: Uint8Array): Promise<Uint8Array> {
    const [id, size] = [this.#context.nextNonce(), this.#context.commandBytesMax() - OVERHEAD_BYTES];
    for (let offset = 0; offset < record.length; offset += size)
      await this.#sendPiece({ outcomePiece: id, bytes: record.subarray(offset, offset + size) });
    const { isFiring, growth } = runRecordCodec.decode(record);
    return runRecordCodec.encode({ kind: "uploaded", isFiring, growth, id, checksum: crc32c(record) >>> 0 });
  }

  /** Its error must not pass for that of the request, which is not submitted then. */
  #sendPiece(piece: RunRecordPiece): Promise<Reply> {
    return this.#submit(this.#withoutSession(), [encodeCbor(["", piece])]).catch((error: QuorateError) => {
      throw unsettled(error, "not-applied");
    });
  }

  #submit(envelope: Envelope, commands: readonly Uint8Array[]): Promise<Reply> {
    const { request, releasedTo, machine } = envelope;
    return new Promise((resolve, reject) =>
      this.#context.served.submit(inLane(request), releasedTo, machine, envelope.rebuild(commands), (error, reply) =>
        error === null ? resolve(reply) : reject(error),
      ),
    );
  }

  #withoutSession(): Envelope {
    const request = { session: 0, number: this.#context.nextNonce() };
    return { request, releasedTo: 0, machine: APP_MACHINE, rebuild: ([command]) => command! };
  }
}

/** Run records build on each other across sessions, so the log must not reorder them. */
function inLane({ session, number }: RequestId): QueuedRequestId {
  return { session, number, lane: "run-records" };
}

/** Returns a copy of an error that no client takes for the stored result of its request. */
export function unsettled(
  { code, message, detail, reason }: QuorateError,
  outcome: "unknown" | "not-applied",
): QuorateError {
  const { leader } = detail;
  return new QuorateError(code, message, { outcome, detail: leader === undefined ? {} : { leader }, reason });
}
