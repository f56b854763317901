import { concatenate } from "@quorate/base";
import type { Sender } from "@quorate/paxos";
import type { Done } from "../../disk/disk.ts";
import { type ReadFile, runReads } from "../../format/file-reads.ts";
import type { RowCopy } from "../../format/mend.ts";
import { readParts } from "../../format/part.ts";
import type { Donors } from "../../store/snapshots.ts";
import type { BytesWanted, LentBytes } from "../../transport/fault-messages.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { Inbox } from "../engine/inbox.ts";

/** Enough for most blocks. A mend has one request in flight, so it cannot fill a link. */
const LENT_BYTES_MAX = 32 << 10;
/** A request is sent this often. A peer that stays silent is no donor for the rest of the mend. */
const ASK_COUNT_MAX = 8;
const ASK_MS = 250;
const NO_BYTES: Uint8Array = new Uint8Array(0);

type Wanted = Omit<BytesWanted, "kind">;

/** Lends the files of this replica to peers that mend their snapshots, and reads theirs for its own mend (rule 58). */
export class Lending {
  readonly #context: ReplicaContext;
  readonly #view: EngineView;
  readonly #inbox: Inbox;
  #awaited: { readonly node: number; readonly wanted: Wanted; end(answer: LentBytes): void } | null = null;

  constructor(context: ReplicaContext, view: EngineView, inbox: Inbox) {
    this.#inbox = inbox;
    this.#context = context;
    this.#view = view;
  }

  lend({ node }: Sender, { slot: wantedSlot, position, bytesMax }: BytesWanted): void {
    if (!this.#view.otherMembers.includes(node)) return;
    const context = this.#context;
    const slot = wantedSlot || (context.store.head?.slot ?? 0);
    // To the peer, an unreadable part is a hole like any other.
    context.store.lend(slot, position, Math.min(bytesMax, LENT_BYTES_MAX), (_error, found) => {
      if (this.#inbox.isClosed) return;
      const { bytesTotal = 0, bytes = NO_BYTES } = found ?? {};
      context.send(context.sender(), [node], { kind: "lent-bytes", slot, position, bytesTotal, bytes });
      context.wake();
    });
  }

  receive({ node }: Sender, answer: LentBytes): void {
    const awaited = this.#awaited;
    if (awaited?.node !== node || awaited.wanted.position !== answer.position) return;
    const { slot, bytesMax } = awaited.wanted;
    // A late answer to the first request has no bytes, which would look like a hole.
    const isLate = bytesMax > 0 && answer.bytes.length === 0 && answer.position < answer.bytesTotal;
    if (answer.slot === (slot || answer.slot) && !isLate) awaited.end(answer);
  }

  /** Reads the footers of the newest snapshots of `peers`, and leaves out those that it cannot get. */
  findDonors(peers: readonly Sender[], findAbort: Donors["findAbort"], done: (donors: Donors) => void): void {
    const nodes = peers.map(({ node }) => node);
    const copies: RowCopy[] = [];
    /** By node: the slot of its snapshot, while it answers. The node is also the path of its parts. */
    const slots = new Map<number, number>();
    const read: ReadFile = ({ path, position, bytes }, next) =>
      this.#read(slots, Number(path), { position, bytesMax: bytes }, [], next);
    const openNext = (): void => {
      const node = nodes.pop();
      if (node === undefined || findAbort() !== null) return done({ copies, read, findAbort });
      this.#ask(node, { slot: 0, position: 0, bytesMax: 0 }, (answer) => {
        if (answer === null || answer.bytesTotal === 0) return openNext();
        slots.set(node, answer.slot);
        runReads(readParts(String(node), answer.bytesTotal), read, (error, parts) => {
          if (error === null) copies.push({ slot: answer.slot, parts });
          openNext();
        });
      });
    };
    openNext();
  }

  #read(
    slots: Map<number, number>,
    node: number,
    { position, bytesMax }: Omit<Wanted, "slot">,
    pieces: Uint8Array[],
    done: Done<Uint8Array>,
  ): void {
    const slot = slots.get(node);
    if (slot === undefined) return this.#context.clock.endOfTurn(() => done(null, NO_BYTES));
    this.#ask(node, { slot, position, bytesMax }, (answer) => {
      if (answer === null) slots.delete(node);
      // The bytes of a message are a view of its frame.
      const piece = new Uint8Array(answer?.bytes.subarray(0, bytesMax) ?? NO_BYTES);
      const rest = { position: position + piece.length, bytesMax: bytesMax - piece.length };
      pieces.push(piece);
      if (piece.length === 0 || rest.bytesMax === 0) done(null, concatenate(pieces));
      else this.#read(slots, node, rest, pieces, done);
    });
  }

  #ask(node: number, wanted: Wanted, done: (answer: LentBytes | null) => void): void {
    const context = this.#context;
    let cancel = (): void => undefined;
    const end = (answer: LentBytes | null): void => {
      cancel();
      this.#awaited = null;
      done(answer);
    };
    const send = (count: number): void => {
      if (count === ASK_COUNT_MAX || this.#inbox.isClosed) return end(null);
      context.send(context.sender(), [node], { kind: "bytes-wanted", ...wanted });
      context.wake();
      cancel = context.clock.after(ASK_MS, () => send(count + 1));
    };
    this.#awaited = { node, wanted, end };
    send(0);
  }
}
