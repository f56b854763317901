import { encodeCbor, QuorateError, showData } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import type { CallOptions, ReadOptions } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { JOURNAL, journal } from "../journal.ts";
import type { ScenarioRun } from "../scenario.ts";
import { BUILT_IN, type Flaws, type NoteCommand, notes } from "./machines.ts";

const CALL = { timeoutMs: 3_000 };

/** A list of words in some machine. Each word begins with the name of its book. */
export interface Book {
  readonly name: string;
  readonly group: number;
  call(command: NoteCommand, options: CallOptions): Promise<unknown>;
  read(options: ReadOptions): Promise<{ readonly words: readonly string[] }>;
}

/** Writes to the books, and compares their replicas with the calls that have completed. */
export class Books {
  readonly all: Book[] = [];
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #flaws: Flaws;
  readonly #refused = new Set<string>();
  #count = 0;

  constructor(run: ScenarioRun, cluster: VirtualCluster, flaws: Flaws) {
    this.#run = run;
    this.#cluster = cluster;
    this.#flaws = flaws;
  }

  get reducers(): readonly Book[] {
    return this.all.filter(({ name }) => name !== JOURNAL && name !== BUILT_IN);
  }

  get builtIn(): Book {
    return this.all.find(({ name }) => name === BUILT_IN)!;
  }

  async open(client: VirtualClient): Promise<void> {
    const [inPlace, plain] = [client.machine(journal()), client.machine(notes("notes"))];
    const own = client.machine(notes(BUILT_IN));
    const rooms = client.keyed(keyed(notes("rooms")));
    const [room, joined] = [rooms.at("room"), rooms.at("joined")];
    const commit: Book["call"] = async (command, options) => {
      const result = await client.atomic().call(joined, command).commit(options);
      if (!result.succeeded) throw new QuorateError("REFUSED", result.reason, { outcome: "not-applied" });
    };
    const [one, other] = [await room.location(PATIENT), await joined.location(PATIENT)];
    this.all.push(
      {
        name: JOURNAL,
        group: MAIN_GROUP,
        call: (...call) => inPlace.call(...call),
        read: (at) => inPlace.read(null, at),
      },
      { name: "notes", group: MAIN_GROUP, call: (...call) => plain.call(...call), read: (at) => plain.read(false, at) },
      { name: "room", group: one.group, call: (...call) => room.call(...call), read: (at) => room.read(false, at) },
      { name: "joined", group: other.group, call: commit, read: (at) => joined.read(false, at) },
      { name: BUILT_IN, group: MAIN_GROUP, call: (...call) => own.call(...call), read: (at) => own.read(false, at) },
    );
  }

  newWord({ name }: Book): string {
    return `${name} ${++this.#count}`;
  }

  /** Returns the error of the call; null if it has succeeded. */
  async write(book: Book, command: NoteCommand): Promise<QuorateError | null> {
    const { word } = command;
    try {
      await book.call(command, CALL);
      if (!this.#flaws.completed.has(word)) this.#run.fail("V13", `"${word}" is acknowledged, but no node has run it`);
      return null;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.code === "MACHINE_FAULT") this.#refused.add(word);
      // The leader has only tried whether the state would grow.
      if (error.code === "MEMORY_FULL") this.#flaws.completed.delete(word);
      return error;
    }
  }

  untilWritable(book: Book): Promise<void> {
    return eventually(
      this.#run.world,
      "V14",
      async () => (await this.write(book, { word: this.newWord(book) }))?.message,
    );
  }

  /** Waits until the book takes a new word, and all replicas have exactly the words that any node has completed. */
  async settle(book: Book): Promise<void> {
    await this.untilWritable(book);
    await eventually(this.#run.world, "V13", async () => {
      try {
        return await this.#compare(book);
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        return error.message;
      }
    });
  }

  wordsOf({ name }: Book): string[] {
    return [...this.#flaws.completed].filter((word) => word.startsWith(`${name} `)).sort();
  }

  async #compare(book: Book): Promise<string | undefined> {
    const { nodes } = this.#cluster;
    const states = await Promise.all(nodes.map(({ id }) => book.read({ ...CALL, at: id })));
    const expected = this.wordsOf(book);
    const refused = expected.find((word) => this.#refused.has(word));
    if (refused !== undefined) return `"${refused}" has failed for its caller, but a node has applied it`;
    for (const [index, state] of states.entries()) {
      if (
        state.words.toSorted().join() !== expected.join() ||
        encodeCbor(state).join() !== encodeCbor(states[0]).join()
      )
        return `node ${index + 1} has ${showData(state)}, node 1 ${showData(states[0])}; completed: ${expected.join()}`;
    }
    const replicas = nodes.map((node) => node.replica(book.group)!.state());
    const isAlike = replicas.every(({ digest }) => digest === replicas[0]!.digest);
    return isAlike ? replicas.find(({ halt }) => halt)?.halt!.message : `the digests of group ${book.group} differ`;
  }
}
