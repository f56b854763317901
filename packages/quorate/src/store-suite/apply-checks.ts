/** Checks `open`, `apply` and `setPosition`. */
import { isDeepStrictEqual } from "node:util";
import { showData } from "@quorate/base";
import { withShiftedClock } from "./shifted-clock.ts";
import { type Entry, Mistake, type Subject } from "./subject.ts";
import { assertSameObservations, findDifference, observe, type Trial } from "./trial.ts";

/** Random commands may cancel each other out, so one sample proves nothing. */
const VISIBILITY_ATTEMPTS = 8;

/** If no command shows, all other checks would compare nothing. */
export async function checkNewStore(trial: Trial): Promise<void> {
  const [empty, probes] = [await trial.create(), trial.drawProbes()];
  if (await empty.store.hasUnreplicatedData?.())
    throw new Mistake('"hasUnreplicatedData" is true for a new store, so no replica can start. Count only your data.');
  const ofEmpty = await observe(empty, probes);
  for (let attempt = 0; attempt < VISIBILITY_ATTEMPTS; attempt++) {
    const ofFilled = await observe(await trial.create(trial.draw()), probes);
    if (findDifference(ofFilled, ofEmpty) !== null || !isDeepStrictEqual(ofFilled.digests, ofEmpty.digests)) return;
  }
  throw new Mistake(
    'Neither results nor digests show that commands change the store, so the suite cannot compare stores. Pass the option "read", and let "command" return commands that succeed.',
  );
}

export async function checkBatches(trial: Trial): Promise<void> {
  const entries = trial.draw();
  const expected = await observe(await trial.create(), entries, 1);
  assertSameObservations(
    await observe(await trial.create(), entries, 1),
    expected,
    'Two stores differ after the same batches. "apply" must not use the clock, random numbers or shared variables: put such values into the command.',
  );
  for (const batchSize of [2 + Math.floor(trial.random() * 5), Infinity])
    assertSameObservations(
      await observe(await trial.create(), entries, batchSize),
      expected,
      "Two stores differ if their batches end at different entries. Let each command see all earlier ones, undo a failed command alone, and return no object that later commands change.",
    );
}

export async function checkClock(trial: Trial): Promise<void> {
  const entries = trial.draw();
  const expected = await observe(await trial.create(), entries);
  assertSameObservations(
    await withShiftedClock(async () => observe(await trial.create(), entries)),
    expected,
    'A store that applies the same commands later differs. "apply" must not read the clock: put the date into the command.',
  );
}

/** A store may lose its last batches, or all of them, together with their position. */
export async function checkRestart(trial: Trial): Promise<void> {
  const entries = trial.draw();
  const resume = async (subject: Subject): Promise<Subject> => {
    const { position } = subject;
    const count = entries.findIndex((entry) => entry.position === position) + 1;
    if (count === 0 && position !== "") throw wrongPosition("apply", position, entries.at(-1)!.position);
    await trial.assertSame(
      subject,
      await trial.create(entries.slice(0, count)),
      `After a restart, "open" has returned ${count === 0 ? '""' : `the position of command ${count} of ${entries.length}`}, but the data are not those at that position. In "apply", save the position of the last entry atomically with all changes, and read both in "open".`,
    );
    return subject;
  };
  const fill = (): Promise<Subject> => trial.create(entries, Math.ceil(entries.length / 3));
  if ((await resume(await trial.restart(await fill()))).position !== "") return;
  const inMemory = await trial.reopen(await fill());
  if (inMemory !== null) await resume(inMemory);
}

/** `seed` calls it also for a store that has never applied a command. */
export async function checkSetPosition(trial: Trial): Promise<void> {
  for (const entries of [trial.draw(), []]) {
    const position = trial.positionAt((entries.at(-1)?.index ?? 0) + 1);
    const [changed, saved] = [await trial.create(entries), await trial.create(entries)];
    if (changed.store.setPosition === undefined) return;
    for (const subject of [changed, saved]) await subject.setPosition(position);
    const advice = '"setPosition" has changed the data. Save only the position.';
    await trial.assertSame(changed, await trial.create(entries), advice);
    const snapshot = saved.store.save === undefined ? null : await saved.save();
    await assertPosition(trial, saved, { position }, "setPosition");
    if (snapshot === null) continue;
    const loaded = await trial.create();
    await loaded.load(snapshot, trial.random);
    await assertPosition(trial, loaded, { position }, "setPosition", "save", "load");
  }
}

/** Opens the store again, and returns it; null if it cannot tell its position. `methods` have handled the position. */
export async function assertPosition(
  trial: Trial,
  subject: Subject,
  { position }: Pick<Entry, "position">,
  ...methods: readonly string[]
): Promise<Subject | null> {
  const reopened = await trial.reopen(subject);
  if (reopened === null || reopened.position === position) return reopened;
  throw wrongPosition(methods.join('" and "'), reopened.position, position);
}

function wrongPosition(methods: string, actual: string, expected: string): Mistake {
  return new Mistake(
    `After "${methods}", "open" has returned ${showData(actual)}, not ${showData(expected)}. Keep the position with the data, and unchanged: it is a text of up to 110 characters.`,
  );
}
