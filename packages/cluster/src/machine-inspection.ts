/**
 * Answers `MachineReader`: describes the application's machines, and sends their states and their past commands.
 *
 * A state is sent from an image, which later steps cannot change. Each request encodes one piece of it, so the node
 * serves between the pieces, and a slow reader costs only the memory of the old state.
 *
 * A stopped machine is shown only by a node whose state counts.
 */
import { QuorateError, reasonOf } from "@quorate/base";
import { REVISION_QUERY } from "@quorate/client";
import type { GroupReplica, HistoryPage } from "@quorate/log";
import {
  type Composite,
  type ExtendedDefinition,
  type Image,
  machineNameOf,
  machinesOf,
  namesOf,
  plainCommandOf,
  type Reply,
  SESSION_MACHINE,
} from "@quorate/machine";
import { must } from "@quorate/paxos";
import {
  type LogPage,
  MACHINE_TOPICS,
  machineCodecs,
  type MachineDescription,
  type MachineRequest,
  type StatePiece,
  unknownMachine,
} from "@quorate/sdk";
import { isKeyed } from "./groups/group-machines.ts";
import { notActive } from "./local-state.ts";
import type { NodeContext, NodePart } from "./runtime/node-context.ts";
import { type AnswerTopic, decodeContent } from "./runtime/node-requests.ts";
import { promiseOf } from "./runtime/promise-of.ts";
import { requireCountingState } from "./stops/node-stops.ts";

const PIECE_BYTES = 256 << 10;
const DOWNLOADS_MAX = 4;
/** A reader asks for the next piece at once. After this time, it has gone. */
const IDLE_MS = 10_000;

interface Download extends Pick<StatePiece, "version" | "revision"> {
  readonly machine: string;
  readonly image: Image;
  /** The image of a reducer fills each chunk but the last, which saves a request. */
  readonly fillsChunks: boolean;
}

export class MachineInspection implements NodePart {
  readonly topics: Readonly<Record<string, AnswerTopic>>;
  readonly #context: NodeContext;
  readonly #machines: readonly ExtendedDefinition[];
  /** By cursor. Each is used once, so a repeated request cannot skip a piece. */
  readonly #downloads = new Map<number, { readonly download: Download; readonly cancelExpiry: () => void }>();
  #lastCursor: number;

  constructor(context: NodeContext) {
    this.#context = context;
    this.#machines = context.machines.filter(({ name }) => !name.startsWith("quorate."));
    // The cursors of an earlier process must not be valid.
    this.#lastCursor = Math.abs(context.seed) % 2 ** 48;
    const { request, descriptions, piece, page } = machineCodecs;
    this.topics = {
      [MACHINE_TOPICS.describe]: async (bytes) =>
        descriptions.encode(await this.#describe(decodeContent(request, bytes))),
      [MACHINE_TOPICS.state]: async (bytes) => piece.encode(await this.#readPiece(decodeContent(request, bytes))),
      [MACHINE_TOPICS.log]: async (bytes) => page.encode(await this.#readLog(decodeContent(request, bytes))),
    };
  }

  async close(): Promise<void> {
    for (const cursor of [...this.#downloads.keys()]) this.#take(cursor)!.image.release();
  }

  async #describe({ machine, minRevision }: MachineRequest): Promise<readonly MachineDescription[]> {
    const definitions = machine === "" ? this.#machines : [this.#require(machine)];
    await this.#catchUp(minRevision);
    const versions = this.#context.replicas().map((replica) => replica.state().versions);
    return definitions.map((definition) => {
      const { name, reducer } = definition;
      const inForce = versions.flatMap((each) => each.get(name) ?? []);
      return {
        machine: name,
        kind: isKeyed(definition) ? "keyed" : reducer === undefined ? "hand-written" : "reducer",
        version: inForce.length === 0 ? 0 : Math.min(...inForce),
        ...namesOf(definition),
        answersQueries: reducer?.query !== undefined,
      };
    });
  }

  async #readPiece(request: MachineRequest): Promise<StatePiece> {
    const download =
      request.cursor === 0
        ? this.#freeze(request, await this.#catchUp(request.minRevision))
        : this.#take(request.cursor);
    if (download === undefined) {
      const message = `this node no longer has that state of "${request.machine}", because its reader was silent for ${IDLE_MS} ms. Read it again`;
      throw new QuorateError("COMPACTED", message, { outcome: "not-applied" });
    }
    const { image, version, revision, fillsChunks } = download;
    const bytes = readChunk(download);
    if (bytes === null || (fillsChunks && bytes.length < PIECE_BYTES)) {
      image.release();
      return { version, revision, bytes: bytes ?? new Uint8Array(0), cursor: 0 };
    }
    const cursor = ++this.#lastCursor;
    const cancelExpiry = this.#context.clock.after(IDLE_MS, () => this.#take(cursor)!.image.release());
    this.#downloads.set(cursor, { download, cancelExpiry });
    return { version, revision, bytes, cursor };
  }

  #freeze({ machine }: MachineRequest, replica: GroupReplica): Download {
    const definition = this.#require(machine);
    const composite = requireIntact(replica);
    requireCountingState(replica, this.#context.node, machine);
    const active = machinesOf(composite).find(machine);
    if (active === undefined) throw notActive(machine);
    if (isKeyed(definition)) {
      const message = `machine "${machine}" is keyed, so it has a state for each room. See: quorate room --help`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine } });
    }
    if (this.#downloads.size >= DOWNLOADS_MAX) {
      const message = `this node is sending ${DOWNLOADS_MAX} large states already. Try again in ${IDLE_MS / 1_000} s`;
      throw new QuorateError("OVERLOADED", message, { outcome: "not-applied" });
    }
    const origin = { machine, version: active.version, revision: composite.revision };
    try {
      return { ...origin, image: active.machine.image(), fillsChunks: "shareState" in active.machine };
    } catch (thrown) {
      throw imageFault(machine, thrown);
    }
  }

  #take(cursor: number): Download | undefined {
    const kept = this.#downloads.get(cursor);
    this.#downloads.delete(cursor);
    kept?.cancelExpiry();
    return kept?.download;
  }

  async #readLog({ machine, minRevision, cursor }: MachineRequest): Promise<LogPage> {
    this.#require(machine);
    const replica = await this.#catchUp(minRevision);
    requireIntact(replica);
    requireCountingState(replica, this.#context.node, machine);
    const { history } = replica.applied;
    must(history !== null, "the main group has a history");
    const { commands, beginsAfter } = await promiseOf<HistoryPage>((done) => history.read(cursor, done));
    return {
      commands: commands
        .filter((each) => machineNameOf(each.machine) === machine)
        .map(({ machine: address, command, ...facts }) => ({ ...facts, bytes: plainCommandOf(address, command) })),
      beginsAfter,
      cursor: commands.at(-1)?.revision ?? 0,
    };
  }

  #require(machine: string): ExtendedDefinition {
    const definition = this.#machines.find(({ name }) => name === machine);
    if (definition === undefined) throw unknownMachine(machine);
    return definition;
  }

  /** Returns the replica of the main group once it has applied `revision`. */
  async #catchUp(revision: number): Promise<GroupReplica> {
    const replica = this.#context.mainReplica();
    if (replica === null)
      throw new QuorateError("NOT_FORMED", "this node does not serve yet", { outcome: "not-applied" });
    await promiseOf<Reply>((done) => replica.read("session", revision, SESSION_MACHINE, REVISION_QUERY, done));
    return replica as GroupReplica;
  }
}

function readChunk({ machine, image }: Download): Uint8Array | null {
  try {
    return image.next(PIECE_BYTES);
  } catch (thrown) {
    image.release();
    throw imageFault(machine, thrown);
  }
}

function imageFault(machine: string, cause: unknown): QuorateError {
  const message = `machine "${machine}" threw while it encoded its state: ${reasonOf(cause)}. Correct its image`;
  return new QuorateError("MACHINE_FAULT", message, { outcome: "not-applied", detail: { machine }, cause });
}

function requireIntact(replica: GroupReplica): Composite {
  const composite = replica.applied.find();
  if (composite instanceof QuorateError) throw composite;
  return composite;
}
