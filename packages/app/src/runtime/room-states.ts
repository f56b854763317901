import { isPlainObject } from "../definitions/checks.ts";
import type { AnyRoom } from "../definitions/room-types.ts";
import { repeatably } from "./ambient.ts";
import type { RoomManifest, ShownFields, StoredRoom } from "./contract.ts";
import { copyValue } from "./copy-value.ts";
import { freezeConstant, type SharedData } from "./shared-data.ts";

declare function structuredClone<T>(value: T): T;

/** Converts between the stored form of one kind of room and the state that its functions expect. */
export class RoomStates {
  readonly definition: AnyRoom;
  readonly #migrations: readonly string[];
  readonly #migration: string;
  readonly #fields: string;
  readonly #shared: () => SharedData;

  constructor(definition: AnyRoom, shared: () => SharedData) {
    this.#shared = shared;
    this.definition = definition;
    this.#migrations = Object.keys(definition.migrations);
    this.#migration = this.#migrations.at(-1) ?? "";
    // Otherwise `c.state = initial` would let a method change the state of all later rooms.
    const initial = this.#define();
    freezeConstant(initial);
    this.#fields = isPlainObject(initial) ? Object.keys(initial).join() : "";
  }

  /** Whether a room needs neither a migration nor new fields. */
  isCurrent(stored: StoredRoom | null): boolean {
    return stored?.migration === this.#migration && stored.fields === this.#fields;
  }

  read(stored: StoredRoom | null, shown?: ShownFields): unknown {
    if (stored === null) return this.#create();
    const state = stored.migration === this.#migration ? stored.state : this.#migrate(stored, shown);
    if (stored.fields === this.#fields || this.#fields === "" || !isPlainObject(state)) return state;
    // A field that the room had, and a method has deleted, must not come back.
    const known = stored.fields.split(",");
    const isNew = (field: string): boolean => !known.includes(field) && !Object.hasOwn(state, field);
    const added = Object.entries(this.#create() as object).filter(([field]) => isNew(field));
    return { ...state, ...Object.fromEntries(added) };
  }

  write(state: unknown, timerMs: number | null): StoredRoom {
    return { state, migration: this.#migration, fields: this.#fields, timerMs };
  }

  describe(): RoomManifest {
    const { name, methods, queries, timer, migrations } = this.definition;
    const initial = this.#create();
    const fields = Object.entries(isPlainObject(initial) ? initial : { "": initial });
    return {
      name,
      methods: Object.keys(methods),
      queries: Object.keys(queries),
      hasTimer: timer !== undefined,
      migrations: Object.entries(migrations).map(([each, run]) => ({ name: each, checksum: checksumOf(String(run)) })),
      types: Object.fromEntries(fields.map(([field, value]) => [field, typeOf(value)])),
    };
  }

  #define(): unknown {
    const { state } = this.definition;
    return typeof state === "function" ? repeatably(state as () => unknown) : state;
  }

  #create(): unknown {
    return structuredClone(this.#define());
  }

  #migrate({ state, migration }: StoredRoom, shown: ShownFields | undefined): unknown {
    const { name, migrations } = this.definition;
    const passed = this.#migrations.indexOf(migration) + 1;
    if (passed === 0 && migration !== "")
      throw new TypeError(`the room has passed the migration "${migration}", which room "${name}" lacks`);
    const firstNew = shown && this.#migrations[this.#migrations.indexOf(shown.afterMigration) + 1];
    const step = (old: unknown, each: string): unknown => {
      const given = each === firstNew ? { ...copyValue(shown!.fields), ...(old as object) } : old;
      const returned: unknown = repeatably(() => migrations[each]!(given));
      if (returned === undefined)
        throw new TypeError(`the migration "${each}" of room "${name}" must return the state`);
      return returned;
    };
    return this.#migrations.slice(passed).reduce((old, each) => {
      const returned = step(old, each);
      // The next migration would convert a shared object twice.
      const next = copyValue(returned);
      this.#shared().restoreDefaultsIn(returned);
      return next;
    }, copyValue(state));
  }
}

/** Returns `number`, `Array`, `Map` and so on; an empty text for null and undefined, which say nothing of a type. */
function typeOf(value: unknown): string {
  if (value === null || value === undefined) return "";
  return typeof value === "object" ? Object.prototype.toString.call(value).slice(8, -1) : typeof value;
}

function checksumOf(text: string): number {
  let sum = 0;
  for (let index = 0; index < text.length; index++) sum = (Math.imul(sum, 31) + text.charCodeAt(index)) | 0;
  return sum;
}
