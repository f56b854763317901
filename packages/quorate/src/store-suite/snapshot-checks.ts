/** Checks `save` and `load`. */
import { assertPosition } from "./apply-checks.ts";
import { type Entry, Mistake, PAUSED_BYTES, readAll, type Subject } from "./subject.ts";
import type { Trial } from "./trial.ts";

/** A store is filled with up to `GROWTH_BATCHES` batches of this many commands, to outgrow the buffers of streams. */
const GROWTH_BATCH_SIZE = 1_000;
const GROWTH_BATCHES = 16;
/** More than the first chunk of a file stream, and the one that it reads ahead. */
const GROWN_BYTES = 160 << 10;

const INCOMPLETE =
  'A store differs from the one whose snapshot it has loaded. "save" must return all data, and "load" must have stored them when it returns.';
const LIVE =
  '"save" streams data that later commands change. Replicas go on after its first 256 KiB, so this breaks a larger store. Copy the data and the position before the first chunk with data, and stream that copy.';

export async function checkLoad(trial: Trial): Promise<void> {
  const entries = trial.draw();
  const source = await trial.create(entries);
  if (source.store.save === undefined) return;
  const snapshot = await source.save();
  await trial.assertSame(await loadNew(trial, snapshot), await trial.create(entries), INCOMPLETE);
  await trial.assertSame(source, await trial.create(entries), '"save" has changed the store. Let it only read.');
  const elsewhere = entries.map((entry) => ({ ...entry, position: trial.positionAt(entry.index) }));
  if (snapshot.equals(await (await trial.create(elsewhere)).save()))
    throw new Mistake(
      '"save" returns the same bytes at different positions. Include the position that "apply" has got last.',
    );
  const reopened = await assertPosition(trial, await loadNew(trial, snapshot), entries.at(-1)!, "save", "load");
  const advice = 'The data of a snapshot are gone after a restart. "load" must store them where "open" reads them.';
  if (reopened !== null) await trial.assertSame(reopened, await trial.create(entries), advice);
}

export async function checkReplacement(trial: Trial): Promise<void> {
  // The fewer data the snapshot has, the less it overwrites.
  const entries = trial.draw(1 + (trial.run % 2) * Math.floor(trial.steps / 2));
  const snapshot = await saveAfter(trial, entries);
  if (snapshot === null) return;
  const advice = '"load" keeps some of the old data. Replace all of them, also caches, counters and indexes.';
  const [used, restarted] = [await trial.create(trial.draw()), await trial.create(trial.draw())];
  for (const subject of [used, restarted]) await subject.load(snapshot, trial.random);
  await trial.assertSame(used, await loadNew(trial, snapshot), advice);
  const reopened = await assertPosition(trial, restarted, entries.at(-1)!, "save", "load");
  if (reopened !== null) await trial.assertSame(reopened, await loadNew(trial, snapshot), advice);
}

export async function checkBrokenStream(trial: Trial): Promise<void> {
  const snapshot = await saveAfter(trial, trial.draw());
  if (snapshot === null) return;
  const [entries, whole] = [trial.draw(), await loadNew(trial, snapshot)];
  const interrupt = async (breaksAt: number): Promise<Subject> => {
    const subject = await trial.create(entries);
    await subject.load(snapshot, trial.random, breaksAt);
    return subject;
  };
  const advice =
    '"load" has changed the store although its stream has thrown. Read into a temporary place, and replace the store only after the end of the stream.';
  await trial.assertSame(await interrupt(snapshot.length - 1), await trial.create(entries), advice);
  const middle = Math.floor(trial.random() * snapshot.length);
  const reopened = await trial.reopen(await interrupt(middle));
  const untouched = await trial.reopen(await trial.create(entries));
  if (reopened?.position !== untouched?.position) throw new Mistake(`${advice} The position differs.`);
  if (reopened !== null) await trial.assertSame(reopened, untouched!, advice);
  const retried = await interrupt(middle);
  await retried.load(snapshot, trial.random);
  await trial.assertSame(retried, whole, 'A "load" after one that has failed differs. Discard what that one has read.');
}

export async function checkSaveIsolation(trial: Trial): Promise<void> {
  const other = await saveAfter(trial, trial.draw(1));
  if (other === null) return;
  const entries = trial.draw();
  await checkSaveAt(trial, await trial.create(entries), entries, other);
  // A replica gives up a snapshot that is disputed.
  const source = await trial.create(entries.slice(0, 1));
  const abandoned = source.beginSave();
  await abandoned.next();
  await abandoned.return();
  await source.apply(entries.slice(1));
  // A small file is read ahead at once, even if it is the live one.
  for (let batch = 1; trial.run === 0 && batch <= GROWTH_BATCHES; batch++) {
    const more = trial.draw(GROWTH_BATCH_SIZE, entries);
    entries.push(...more);
    await source.apply(more);
    const { length } = await source.save();
    if (length > GROWN_BYTES || (length / batch) * GROWTH_BATCHES < GROWN_BYTES) break;
  }
  await checkSaveAt(trial, source, entries, other);
}

/**
 * Applies commands as early as a larger store would see them: after the first chunk that depends on the data.
 *
 * @param other - the snapshot of other data. Bytes that it has too may be a header, after which the copy is made.
 */
async function checkSaveAt(trial: Trial, source: Subject, entries: readonly Entry[], other: Buffer): Promise<void> {
  // These mistakes must not be blamed on the later commands.
  const quiet = await loadNew(trial, await source.save());
  const chunks = source.beginSave();
  let head = Buffer.alloc(0);
  while (head.length < PAUSED_BYTES && head.equals(other.subarray(0, head.length))) {
    const { done, value } = await chunks.next();
    if (done === true) break;
    head = Buffer.concat([head, value]);
  }
  await source.apply(trial.draw(trial.steps, entries), Math.ceil(trial.steps / 2));
  const snapshot = Buffer.concat([head, await readAll(chunks)]);
  const load = (): Promise<Subject> =>
    loadNew(trial, snapshot).catch((cause: unknown) => {
      throw cause instanceof Mistake ? new Mistake(`${LIVE} Such a snapshot could not be loaded.`, { cause }) : cause;
    });
  await trial.assertSame(await load(), quiet, LIVE);
  const reopened = await trial.reopen(await load());
  if (reopened !== null && reopened.position !== entries.at(-1)!.position)
    throw new Mistake(`${LIVE} The snapshot has another position than the store had when "save" was called.`);
}

/** Null if the store has no snapshots. */
async function saveAfter(trial: Trial, entries: readonly Entry[]): Promise<Buffer | null> {
  const source = await trial.create(entries);
  return source.store.save === undefined ? null : source.save();
}

async function loadNew(trial: Trial, snapshot: Uint8Array): Promise<Subject> {
  const subject = await trial.create();
  await subject.load(snapshot, trial.random);
  return subject;
}
