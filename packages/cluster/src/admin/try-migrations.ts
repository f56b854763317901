/** Migrates copies of the stored rooms beside the process that deploys (deploy rule 8). */
import { APP_MACHINE, type Manifest, nameRoom, type StoredRoom } from "@quorate/app";
import { type Clock, encodeCbor, QuorateError, reasonOf, sameBytes } from "@quorate/base";
import { decodeSealed } from "@quorate/machine";
import { isTransient, type Quorate, UntypedRooms } from "@quorate/sdk";
import { type LocalBundle, LocalRunner } from "./local-runner.ts";

type Fields = Readonly<Record<string, unknown>>;

interface Change {
  readonly old: Manifest;
  readonly bundle: LocalBundle & { readonly manifest: Manifest };
  /** The rooms whose migrations are new or edited. */
  readonly migrating: readonly string[];
}

interface Options {
  readonly timeoutMs: number;
  readonly onProgress?: (stage: string, done: number) => void;
}

interface Tried {
  readonly checkedRooms: number;
  readonly notes: readonly string[];
}

/** Rooms are only sampled if their migrations have not changed. The functions that these call may have. */
const SAMPLED_ROOMS = 100;
/** Reading this room gives the state of a new one. */
const UNUSED_ID = "\0unused";

/** @throws QuorateError `BAD_OPTION` if a room cannot be migrated. */
export async function tryMigrations(quorate: Quorate, clock: Clock, change: Change, options: Options): Promise<Tried> {
  const runner = new LocalRunner(change.bundle, clock);
  try {
    return await tryAll(quorate, runner, change, options);
  } finally {
    runner.close();
  }
}

async function tryAll(
  { client }: Quorate,
  runner: LocalRunner,
  { old, bundle, migrating }: Change,
  { timeoutMs, onProgress }: Options,
): Promise<Tried> {
  const all = new UntypedRooms(client, APP_MACHINE);
  const notes: string[] = [];
  let checkedRooms = 0;
  for (const { name, migrations } of bundle.manifest.rooms) {
    const isSample = !migrating.includes(name);
    if (isSample && migrations.length === 0) continue;
    const before = old.rooms.find((room) => room.name === name);
    const hasNewMigration = before !== undefined && before.migrations.length < migrations.length;
    const oldFields = hasNewMigration ? Object.keys(before.types).filter((field) => field !== "") : [];
    let initial: Fields | undefined;
    let left = isSample ? SAMPLED_ROOMS : Infinity;
    try {
      for await (const [key, [bytes]] of all.records(`${name}/`, { timeoutMs })) {
        const stored = decodeSealed(bytes) as StoredRoom;
        const migrated = await migrate(runner, key, bytes);
        const lacking = oldFields.filter((field) => !stored.fields.split(",").includes(field));
        if (lacking.length > 0) {
          initial ??= ((await all.rooms.at(`${name}/${UNUSED_ID}`).read(null, { timeoutMs })) as { value: Fields })
            .value;
          const fields = Object.fromEntries(lacking.map((field) => [field, initial![field]]));
          const afterMigration = before!.migrations.at(-1)?.name ?? "";
          requireSame(key, lacking, migrated, await migrate(runner, key, bytes, { afterMigration, fields }));
        }
        onProgress?.("stored rooms checked", ++checkedRooms);
        if (--left === 0) break;
      }
    } catch (error) {
      // A group that is down must not keep a correction from the others.
      if (!isSample || !isTransient(error)) throw error;
      notes.push(`the stored rooms of ${name} were not all checked: ${reasonOf(error)}`);
    }
  }
  return { checkedRooms, notes };
}

async function migrate(runner: LocalRunner, ...[key, ...rest]: Parameters<LocalRunner["present"]>): Promise<unknown> {
  try {
    return await runner.present(key, ...rest);
  } catch (error) {
    throw refusal(`${nameRoom(key)} cannot be migrated: ${reasonOf(error)}`);
  }
}

/** An idle room lacks the fields that later deploys have added to `state`, although clients have seen them. */
function requireSame(key: string, lacking: readonly string[], migrated: unknown, expected: unknown): void {
  const [one, other] = [migrated, expected].map((state): Fields => ({ "": state, ...(state as object) })) as [
    Fields,
    Fields,
  ];
  const fields = Object.keys({ ...one, ...other });
  // The order of the fields may differ.
  const compared = fields.length === 1 ? fields : fields.slice(1);
  const wrong = compared.find((field) => !sameBytes(encodeCbor(one[field] ?? null), encodeCbor(other[field] ?? null)));
  if (wrong === undefined) return;
  throw refusal(
    `${nameRoom(key)} was stored before it had ${lacking.join(", ")}, so its migration gives a wrong ${wrong || "state"}. Let the migration supply the value that clients have seen, as in { ${lacking[0]!}: VALUE, ...old }`,
  );
}

export function refusal(why: string): QuorateError {
  return new QuorateError("BAD_OPTION", `Nothing was deployed: ${why}.`, { outcome: "not-applied" });
}
