/** The definitions that the table `users` may pass through, and what their clients have written. */
import assert from "node:assert/strict";
import { typed } from "@quorate/app";
import * as v from "valibot";
import { tableAllowingList } from "../../app/unnamed-indexes.ts";

/** `level` is the number of its migrations. */
export interface Release {
  readonly level: number;
  readonly indexes: keyof typeof INDEXES;
}

const unique = { byMail: { unique: ["mail"] } };
export const INDEXES = {
  none: {},
  plain: ["mail"],
  named: { byMail: ["mail"] },
  unique,
  /** The schema has a default for `tier`. */
  two: { ...unique, byTier: ["tier"] },
};
export const TIER = "free";

/** The first throws for a record without a mail, and makes duplicates. `trail` shows which have run, and how often. */
const MIGRATIONS = Object.entries({
  lower: (user) => ({ ...user, mail: user.mail.toLowerCase(), trail: `${user.trail}1` }),
  mark: (user) => ({ ...user, trail: `${user.trail}2` }),
});
const definitions = new Map();

export const isUnique = ({ indexes }: Release): boolean => indexes === "unique" || indexes === "two";

export function definitionOf({ level, indexes }: Release) {
  const record = indexes === "two" ? v.looseObject({ tier: v.optional(v.string(), TIER) }) : typed();
  const migrations = level === 0 ? {} : { migrations: Object.fromEntries(MIGRATIONS.slice(0, level)) };
  const name = `${level} ${indexes}`;
  if (!definitions.has(name))
    definitions.set(
      name,
      tableAllowingList({ name: "users", key: "id", record, indexes: INDEXES[indexes], ...migrations }),
    );
  return definitions.get(name);
}

interface Written {
  readonly user: { readonly id: number; readonly mail: string | null };
  readonly level: number;
}

/** Follows the writes that were accepted, and checks that each was allowed, and each refusal had a cause. */
export class PlainUsers {
  readonly written: Map<number, Written> = new Map();
  /** When the last write of each id has ended; Infinity while it runs. */
  readonly #endedAt = new Map<number, number>();
  readonly #attempts: Written[] = [];
  readonly #releases: Release[] = [];
  /** The levels at which a client with the unique index has stored a record. */
  readonly #uniqueLevels = new Set<number>();
  /** Clients with a lower level are shut out. */
  #levelInForce = 0;
  #events = 0;

  /** Returns null if a migration throws. */
  viewOf({ user, level }: Written, wanted: number) {
    if (level === 0 && wanted > 0 && user.mail === null) return null;
    return MIGRATIONS.slice(level, wanted).reduce((old, [, migrate]) => migrate(old), user);
  }

  /** Returns the ids that a definition cannot keep: they fail a migration, or repeat a mail. */
  listMisfits(level: number): { failing: number[]; repeating: number[] } {
    const views = [...this.written].map(([id, each]) => [id, this.viewOf(each, level)?.mail] as const);
    const isRepeating = ([, mail], at: number) => mail && views.slice(0, at).some(([, other]) => other === mail);
    const failing = views.filter(([, mail]) => mail === undefined);
    return { failing: failing.map(([id]) => id), repeating: views.filter(isRepeating).map(([id]) => id) };
  }

  /** Runs a query or a build. */
  async use(release: Release, work: () => Promise<unknown>): Promise<void> {
    this.#releases.push(release);
    await work().catch((error) => this.#judgeRefusal(release, error));
  }

  async write(release: Release, [name, id, fields], send: () => Promise<unknown>): Promise<void> {
    const { level } = release;
    const [began, levelInForce, old] = [++this.#events, this.#levelInForce, this.written.get(id)];
    const isEnforced = isUnique(release) || this.#uniqueLevels.has(level);
    const before = old && this.viewOf(old, level);
    const user = { ...(name === "update" && before), ...fields, id };
    this.#releases.push(release);
    // A deletion has no mail, and neither has an update of a missing record.
    if (user.mail !== undefined) this.#attempts.push({ user, level });
    this.#endedAt.set(id, Infinity);
    try {
      await send();
    } catch (error) {
      if (error.reason !== "record-missing" || old !== undefined) this.#judgeRefusal(release, error);
      return;
    } finally {
      this.#endedAt.set(id, ++this.#events);
    }
    if (name === "delete") return void this.written.delete(id);
    assert.ok(name !== "update" || before, `an update of ${id} succeeds without a record that it can read`);
    assert.ok(level >= levelInForce, `a client with ${level} migrations writes after one with ${levelInForce}`);
    const hasMail = (other: Written) => other.level <= level && this.viewOf(other, level)?.mail === user.mail;
    const owner = [...this.written].find(([other, each]) => this.#endedAt.get(other)! < began && hasMail(each));
    const takesMail = user.mail !== null && user.mail !== before?.mail;
    assert.ok(!isEnforced || !takesMail || owner === undefined, `${id} takes the mail of ${owner?.[0]}`);
    this.written.set(id, { user, level });
    this.#levelInForce = Math.max(this.#levelInForce, level);
    if (isUnique(release)) this.#uniqueLevels.add(level);
  }

  #judgeRefusal({ level }: Release, error): void {
    const mails = this.#attempts.flatMap(({ user }) => (user.mail ? [[user.id, user.mail.toLowerCase()]] : []));
    const isTaken = ([id, mail]) => mails.some((other) => other[0] !== id && other[1] === mail);
    const isExplained = {
      NOT_ACTIVE: this.#releases.some((other) => other.level > level) || error.message.includes("keep cancelling"),
      "bad-record": level > 0 && this.#attempts.some((each) => this.viewOf(each, level) === null),
      "not-unique": this.#releases.some(isUnique) && mails.some(isTaken),
    }[error.code === "REFUSED" ? error.reason : error.code];
    if (!isExplained || error.outcome !== "not-applied") throw error;
  }
}
