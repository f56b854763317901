/** Checks `digest` and `beginDigest`. */
import { type Entry, Mistake } from "./subject.ts";
import { findDifference, observe, type Trial } from "./trial.ts";

/** Each pair of states with equal digests costs two more stores. */
const PAIRS_MAX = 4;

export async function checkDigestOfEqualData(trial: Trial): Promise<void> {
  const entries = trial.draw();
  const subject = await trial.create(entries);
  const digest = await subject.digest();
  if (digest === null) return;
  if (digest !== (await subject.digest()))
    throw new Mistake(
      "The digest changes although no command was applied. Hash only the data, with a new hash each time.",
    );
  const elsewhere = entries.map((entry) => ({ ...entry, position: trial.positionAt(entry.index) }));
  if (digest !== (await (await trial.create(elsewhere)).digest()))
    throw new Mistake(
      "The same commands at other positions give another digest. Leave out the position, and all that differs between replicas.",
    );
  if (subject.store.save === undefined) return;
  const loaded = await trial.create();
  await loaded.load(await subject.save(), trial.random);
  if (digest !== (await loaded.digest()))
    throw new Mistake(
      'The digest differs after "save" and "load". If they keep all data, sort what the digest hashes, and leave out the layout of files.',
    );
}

/** Collects the digests of many states. Those with equal digests must behave alike. */
export async function checkDigestCoversData(trial: Trial): Promise<void> {
  const seen = new Map<string | null, readonly Entry[]>();
  const pairs: (readonly (readonly Entry[])[])[] = [];
  for (const entries of [trial.draw(), trial.draw()]) {
    const subject = await trial.create();
    if (!subject.hasDigest) return;
    for (let count = 1; count <= entries.length; count++) {
      await subject.apply(entries.slice(count - 1, count));
      const [digest, state] = [await subject.digest(), entries.slice(0, count)];
      if (seen.has(digest)) pairs.push([seen.get(digest)!, state]);
      seen.set(digest, state);
    }
  }
  for (let left = PAIRS_MAX; left > 0 && pairs.length > 0; left--) {
    const [[one, other] = []] = pairs.splice(Math.floor(trial.random() * pairs.length), 1);
    const probes = trial.drawProbes();
    const ofOne = await observe(await trial.create(one), probes);
    const difference = findDifference(ofOne, await observe(await trial.create(other), probes));
    if (difference !== null)
      throw new Mistake(
        `Two stores with different data have the same digest. Hash all keys and values. ${difference}.`,
      );
  }
}

export async function checkBeginDigest(trial: Trial): Promise<void> {
  const entries = trial.draw();
  const subject = await trial.create(entries);
  if (subject.store.beginDigest === undefined) return;
  const expected = await subject.digest();
  const finish = await subject.beginDigest();
  await subject.apply(trial.draw(trial.steps, entries));
  if ((await finish()) !== expected)
    throw new Mistake(
      'The function from "beginDigest" hashes data that later commands change. Take a copy or a point-in-time view before "beginDigest" returns.',
    );
}
