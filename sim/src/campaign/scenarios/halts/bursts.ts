/** Calls that reach the leader as one run (rule 77), while their machine throws, memory is full, or the machine is slow. */
import type { QuorateError } from "@quorate/base";
import { eventually } from "../../../world/facts/patience.ts";
import type { Book } from "./books.ts";
import type { Stage } from "./episodes.ts";
import { notes } from "./machines.ts";

export const BURST_EVENTS: readonly string[] = [
  "call of a run got MACHINE_FAULT",
  "call of a declined run got MEMORY_FULL",
  "burst to a slow machine",
];

const CALLS = 12;
const SLOW_APPLY_MS = 50;
/** The leader's estimate of a machine rises at most eightfold with each batch, from 2 ms. */
const MEASURED_CALLS = 3;
/** A leader lets commands pass while those before them take less than 400 ms. */
const SLOW_BATCH_CALLS_MAX = 400 / SLOW_APPLY_MS + 1;

/** Must run without faults. */
export async function sendBursts(stage: Stage): Promise<void> {
  for (const send of [amidMistakes, atFullMemory, toSlowMachine]) {
    // A new client has measured no latency, so its window takes the whole burst.
    const client = stage.cluster.connect({ sessionTtlMs: 300_000 });
    const machine = client.machine(notes("notes"));
    const book: Book = { ...stage.books.reducers[0]!, call: (...call) => machine.call(...call) };
    await stage.books.untilWritable(book);
    await send(stage, book);
    await stage.books.settle(stage.books.reducers[0]!);
    await client.close();
  }
}

function burst({ books }: Stage, book: Book, throws: (index: number) => boolean): Promise<(QuorateError | null)[]> {
  const write = (_: unknown, index: number): Promise<QuorateError | null> =>
    books.write(book, { word: books.newWord(book), ...(throws(index) ? { mistake: "throws" } : {}) });
  return Promise.all(Array.from({ length: CALLS }, write));
}

async function amidMistakes(stage: Stage, book: Book): Promise<void> {
  const { run } = stage;
  const throws = (index: number): boolean => run.random(`mistake ${index}`).below(3) === 0;
  for (const [index, error] of (await burst(stage, book, throws)).entries())
    if (error?.code === "MACHINE_FAULT" && !throws(index))
      run.fail("V13", `call ${index} of a burst has got the error of another: ${error.message}`);
}

/** The last call changes nothing, so it needs no memory. It must not let the others in. */
async function atFullMemory(stage: Stage, book: Book): Promise<void> {
  const { run, cluster, flaws, books } = stage;
  flaws.fullNodes = cluster.nodes.map(({ id }) => id);
  await eventually(run.world, "V14", async () => {
    const error = await books.write(book, { word: books.newWord(book) });
    return error?.code === "MEMORY_FULL" ? undefined : "no node has memory, but a state still grows";
  });
  const errors = await burst(stage, book, (index) => index === CALLS - 1);
  if (errors.includes(null)) run.fail("F5", "no node has memory, but a burst has enlarged a state");
  flaws.fullNodes = [];
}

async function toSlowMachine(stage: Stage, book: Book): Promise<void> {
  const { run, cluster, flaws, books } = stage;
  const leader = await cluster.leader();
  const ballot = leader.openBallotIn(book.group);
  const logTimesMs: number[] = [];
  flaws.onApply = (node, logTimeMs) => {
    cluster.nodes[node - 1]?.clocks.spend(SLOW_APPLY_MS);
    if (node === leader.id) logTimesMs.push(logTimeMs);
  };
  const errors = [];
  for (let count = 0; count < MEASURED_CALLS; count++)
    errors.push(await books.write(book, { word: books.newWord(book) }));
  // Only a leader measures, so its successor knows nothing of the machine.
  const hasMeasured = errors.every((error) => error === null) && leader.openBallotIn(book.group) === ballot;
  logTimesMs.length = 0;
  await burst(stage, book, () => false);
  flaws.onApply = () => undefined;
  if (!hasMeasured) return;
  const count = logTimesMs.filter((logTimeMs) => logTimeMs === logTimesMs[0]).length;
  if (count > SLOW_BATCH_CALLS_MAX)
    run.fail("F5", `one batch has ${count} commands that take ${SLOW_APPLY_MS} ms each`);
  run.hit("burst to a slow machine");
}
