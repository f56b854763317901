/** Lets the commands for rooms take the name of a deployed room in place of a machine. */
import { APP_MACHINE, type AppAnswer, EMPTY_MANIFEST, type Manifest, nameRoom } from "@quorate/app";
import { QuorateError, splitRefusal } from "@quorate/base";
import { aboutOf, queryCode } from "@quorate/cluster";
import { type CallOptions, refusedError } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import { MachineReader, type Quorate, UntypedRooms } from "@quorate/sdk";
import { noteStopOnce } from "../shared/note-stop.ts";
import { findKeyedMachines } from "./key-versions.ts";

/** The rooms of one name. */
export interface NamedRooms {
  readonly all: UntypedRooms;
  /** What the keys of `all` have before the id. */
  readonly start: string;
  call(id: string, command: unknown): Promise<unknown>;
  ask(id: string, query: unknown): Promise<unknown>;
}

export async function listDeployedRooms(quorate: Quorate, options: CallOptions): Promise<readonly string[]> {
  return (await readManifest(quorate, options)).rooms.map(({ name }) => name);
}

/** It is empty if the cluster takes no deploys, or the token may use no room. */
export async function readManifest(quorate: Quorate, options: CallOptions): Promise<Manifest> {
  const deploy = await queryCode(quorate, MAIN_GROUP, { kind: "about" }, { ...options, level: "stale" }).catch(
    orNull("UNKNOWN_MACHINE", "DENIED"),
  );
  return (deploy && aboutOf(deploy))?.manifest ?? EMPTY_MANIFEST;
}

/** A machine keeps its name if a deployed room has the same. */
export async function findRooms(quorate: Quorate, name: string, options: CallOptions): Promise<NamedRooms> {
  const isDeployed =
    (await listDeployedRooms(quorate, options)).includes(name) &&
    (await findKeyedMachines(quorate, options).catch(orNull("DENIED")))?.includes(name) !== true;
  if (!isDeployed) await requireKeyed(quorate, name, options);
  const all = new UntypedRooms(quorate.client, isDeployed ? APP_MACHINE : name, noteStopOnce());
  const { rooms } = all;
  if (!isDeployed)
    return {
      all,
      start: "",
      call: (id, command) => rooms.at(id).call(command, options),
      ask: (id, query) => rooms.at(id).read(query, options),
    };
  return {
    all,
    start: `${name}/`,
    call: (id, command) => rooms.at(`${name}/${id}`).call([...parseCall(command), 0], options),
    async ask(id, query) {
      const answer = (await rooms.at(`${name}/${id}`).read(parseCall(query), options)) as AppAnswer;
      if ("value" in answer) return answer.value;
      throw refusedError(splitRefusal(answer.refusal), `The query of ${nameRoom(`${name}/${id}`)}`, {
        outcome: "not-applied",
      });
    },
  };
}

/** Another machine would take the key and the command of a room for a command of its own. */
async function requireKeyed({ client }: Quorate, machine: string, options: CallOptions): Promise<void> {
  const kind = await new MachineReader(client, options).findKind(machine);
  if (kind === null || kind === "keyed") return;
  const message = `machine "${machine}" is not keyed, so it has no rooms. Use: quorate machine read ${machine} (or call, export, log)`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine } });
}

function parseCall(given: unknown): readonly [name: string, input: unknown] {
  if (typeof given === "string") return [given, undefined];
  const fields = typeof given === "object" && given !== null && !Array.isArray(given) ? Object.entries(given) : [];
  if (fields.length === 1) return fields[0]!;
  const message = `name the function of a deployed room with its argument, as in '{"add":500}', or alone, as in '"clear"'`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

function orNull(...codes: readonly string[]): (error: unknown) => null {
  return (error) => {
    if (error instanceof QuorateError && codes.includes(error.code)) return null;
    throw error;
  };
}
