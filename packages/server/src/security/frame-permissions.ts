import { APP_MACHINE, CODE_MACHINE, codeCodecs } from "@quorate/app";
import { sameBytes } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { type ClientFrame, LAST_RAISE_TOPIC, LOCATE_TOPIC, locateCodecs, REVISION_QUERY } from "@quorate/client";
import { STOPS_ADDRESS } from "@quorate/cluster";
import { KEYSPACE_MACHINE, keyspaceCodecs, KV_NAME, kvCodecs, NAMES_TOPIC, namesCodecs } from "@quorate/kv";
import { LOCK_MACHINE, lockMachine } from "@quorate/lock";
import { COMMIT_ADDRESS, commitRequests, EFFECTS_MACHINE, RANGES_MACHINE, turnRequests } from "@quorate/keyed";
import {
  DATE_MACHINE,
  isIdempotentAddress,
  machineNameOf,
  machineOfStoppedAddress,
  plainCommandOf,
  SESSION_MACHINE,
} from "@quorate/machine";
import {
  CHECK_PASS_TOPIC,
  DATE_TOPIC,
  GROWTH_TOPIC,
  ISSUE_PASS_TOPIC,
  MACHINE_TOPICS,
  machineCodecs,
  passRequestCodec,
} from "@quorate/sdk";
import { commitPermissions, turnPermissions } from "./commit-permissions.ts";
import {
  keyspaceCommandPermissions,
  keyspaceQueryPermissions,
  keyspaceWatchPermissions,
  locatePermissions,
} from "./keyspace-permissions.ts";
import { kvCommandPermissions, kvQueryPermissions, kvWatchPermissions } from "./kv-permissions.ts";
import { lockCommandPermissions, lockQueryPermissions, lockWatchPermissions } from "./lock-permissions.ts";
import { ADMIN, type Permission, NO_PERMISSIONS } from "./permission.ts";
import { editsRoom, ROOM_USES } from "./room-permissions.ts";

/**
 * Each function returns the permissions that a request to one state machine requires. It throws if
 * the bytes cannot be decoded.
 */
interface MachinePermissions {
  command(bytes: Uint8Array): readonly Permission[];
  query(bytes: Uint8Array): readonly Permission[];
  watch(bytes: Uint8Array): readonly Permission[];
}

const { codecs: lockCodecs } = lockMachine;

/** The permissions for machines that only nodes and operators may use. */
const ADMIN_ONLY: MachinePermissions = { command: () => ADMIN, query: () => ADMIN, watch: () => ADMIN };

const PLANS_DEPLOY: readonly Permission[] = [{ role: "plan-deploy" }];
/** Whoever may use any room may learn which ones are deployed. */
const USES_APP: readonly Permission[] = [{ role: "machine", name: APP_MACHINE, rooms: () => ({ role: "locate" }) }];

const PERMISSIONS_BY_MACHINE: ReadonlyMap<string, MachinePermissions> = new Map<string, MachinePermissions>([
  // `kvCodecs` refuse the messages for etcd, which name their own rights. So only an administrator may send those.
  [
    KV_NAME,
    {
      command: (bytes) => kvCommandPermissions(kvCodecs.command.decode(bytes)),
      query: (bytes) => kvQueryPermissions(kvCodecs.query.decode(bytes)),
      watch: (bytes) => kvWatchPermissions(kvCodecs.watch.decode(bytes)),
    },
  ],
  [
    KEYSPACE_MACHINE,
    {
      command: (bytes) => keyspaceCommandPermissions(keyspaceCodecs.command.decode(bytes)),
      query: (bytes) => keyspaceQueryPermissions(keyspaceCodecs.query.decode(bytes)),
      watch: (bytes) => keyspaceWatchPermissions(keyspaceCodecs.watch.decode(bytes)),
    },
  ],
  [
    LOCK_MACHINE,
    {
      command: (bytes) => lockCommandPermissions(lockCodecs.command.decode(bytes)),
      query: (bytes) => lockQueryPermissions(lockCodecs.query.decode(bytes)),
      watch: (bytes) => lockWatchPermissions(lockCodecs.watch.decode(bytes)),
    },
  ],
  // Session commands concern only the client's own session. Queries list the sessions of all
  // clients, except for the one that asks only for the revision.
  [
    SESSION_MACHINE,
    {
      command: () => NO_PERMISSIONS,
      query: (bytes) => (sameBytes(bytes, REVISION_QUERY) ? NO_PERMISSIONS : ADMIN),
      watch: () => ADMIN,
    },
  ],
  // The catalog decides which nodes keep data. Clients get the map of the groups from the nodes.
  [catalogMachine.name, { ...ADMIN_ONLY, query: () => PLANS_DEPLOY }],
  // Frames that bring code also need the right `deploy`, which `ClientAccess` checks first.
  [
    CODE_MACHINE,
    {
      ...ADMIN_ONLY,
      command: () => PLANS_DEPLOY,
      query: (bytes) => (codeCodecs.query.decode(bytes).kind === "about" ? USES_APP : PLANS_DEPLOY),
    },
  ],
  [RANGES_MACHINE, ADMIN_ONLY],
  [STOPS_ADDRESS, ADMIN_ONLY],
  [DATE_MACHINE, ADMIN_ONLY],
  [EFFECTS_MACHINE, ADMIN_ONLY],
  [
    COMMIT_ADDRESS,
    {
      ...ADMIN_ONLY,
      command: (bytes) => commitPermissions(commitRequests.decode(bytes), partPermissions),
      query: (bytes) => turnPermissions(turnRequests.decode(bytes)),
    },
  ],
]);

/**
 * Returns the permissions that a client must have to send this frame.
 *
 * The `switch` statements here, in `kv-permissions.ts` and in `lock-permissions.ts` have no default
 * case. So if somebody adds a kind of frame, command, query or watch without permissions, the code
 * does not compile.
 */
export function framePermissions(frame: ClientFrame): readonly Permission[] {
  switch (frame.kind) {
    case "call":
      return machinePermissions(frame.machine, "command", frame.command);
    case "read":
      if (machineOfStoppedAddress(frame.machine) !== null) return ADMIN;
      return machinePermissions(frame.machine, "query", frame.query);
    case "watch":
      return machinePermissions(frame.machine, "watch", frame.request);
    // These frames concern only the connection itself.
    case "more":
    case "cancel":
    case "ping":
      return NO_PERMISSIONS;
    case "node-request":
      // Every client of keyed machines needs the map. It says which group has which keys.
      if (frame.topic === LOCATE_TOPIC) return lookupPermissions(frame.content);
      if (frame.topic === NAMES_TOPIC) return listingPermissions(frame.content);
      if (frame.topic === ISSUE_PASS_TOPIC) return passPermissions(frame.content);
      if (frame.topic === MACHINE_TOPICS.describe) return descriptionPermissions(frame.content);
      return ["map", DATE_TOPIC, GROWTH_TOPIC, CHECK_PASS_TOPIC, LAST_RAISE_TOPIC].includes(frame.topic)
        ? NO_PERMISSIONS
        : ADMIN;
    // A status contains folder names, addresses and errors of the node. A snapshot contains all
    // data. The other two frames change the whole cluster.
    case "status":
    case "snapshot":
    case "activate":
    case "members":
      return ADMIN;
  }
}

function lookupPermissions(content: Uint8Array): readonly Permission[] {
  try {
    const { machine, key } = locateCodecs.request.decode(content);
    return machine === KEYSPACE_MACHINE
      ? locatePermissions(key)
      : [{ role: "machine", name: machine, rooms: () => ({ role: "locate" }) }];
  } catch {
    return ADMIN;
  }
}

/** Every token may ask, because `narrowListing` limits the answer. That needs a request which it can decode. */
function listingPermissions(content: Uint8Array): readonly Permission[] {
  try {
    namesCodecs.request.decode(content);
    return NO_PERMISSIONS;
  } catch {
    return ADMIN;
  }
}

/** Whoever may use a machine, or one of its rooms, may learn its kind and the names of its commands. */
function descriptionPermissions(content: Uint8Array): readonly Permission[] {
  try {
    const { machine } = machineCodecs.request.decode(content);
    return machine === "" ? ADMIN : [{ role: "machine", name: machine, rooms: () => ({ role: "locate" }) }];
  } catch {
    return ADMIN;
  }
}

function passPermissions(content: Uint8Array): readonly Permission[] {
  try {
    return [{ role: "actor", name: passRequestCodec.decode(content).actor }];
  } catch {
    return ADMIN;
  }
}

function partPermissions(address: string, command: Uint8Array): readonly Permission[] {
  return machineNameOf(address) === COMMIT_ADDRESS ? ADMIN : machinePermissions(address, "command", command);
}

function machinePermissions(address: string, kind: keyof MachinePermissions, bytes: Uint8Array): readonly Permission[] {
  const name = machineNameOf(address);
  const permissions = PERMISSIONS_BY_MACHINE.get(name);
  if (permissions === undefined) {
    const message = kind === "command" ? plainCommandOf(address, bytes) : bytes;
    if (kind === "command" && editsRoom(message)) return ADMIN;
    return [{ role: "machine", name, rooms: () => ROOM_USES[kind](message) }];
  }
  // All callers of a machine share its idempotency keys, but the rights to a built-in one are finer.
  if (isIdempotentAddress(address)) return ADMIN;
  try {
    return permissions[kind](bytes);
  } catch {
    // A newer client may send a request that this release cannot decode. The permissions that it
    // requires are then unknown, so only an administrator may send it.
    return ADMIN;
  }
}
