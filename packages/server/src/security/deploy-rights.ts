/** A deploy runs code on the nodes, so no other right includes it (deploy rule 10). */
import { CODE_MACHINE, codeCodecs } from "@quorate/app";
import type { ClientFrame } from "@quorate/client";
import { machineNameOf } from "@quorate/machine";
import type { Access, Rights } from "@quorate/net";

export const ALL_RIGHTS: Rights = {
  isAdmin: true,
  isCurrent: () => true,
  findRefusal: () => null,
  countSession: () => true,
};

/** Whether a frame may bring code to a node. */
export function isDeployFrame(frame: ClientFrame): boolean {
  if ((frame.kind !== "call" && frame.kind !== "read") || machineNameOf(frame.machine) !== CODE_MACHINE) return false;
  if (frame.kind === "call") return true;
  try {
    return codeCodecs.query.decode(frame.query).kind === "load";
  } catch {
    // A later release may understand it.
    return true;
  }
}

export function withoutDeploys(rights: Rights, why: string): Rights {
  return { ...rights, findRefusal: (frame) => (isDeployFrame(frame) ? { message: why } : rights.findRefusal(frame)) };
}

/** Returns what web pages may do: what `access` allows, or everything without it, but never a deploy. */
export function accessOfPages(access: Access | undefined): Access {
  return {
    admit(credential, owner) {
      const rights = access?.admit(credential, owner) ?? ALL_RIGHTS;
      return typeof rights === "string" ? rights : withoutDeploys(rights, "a web page cannot deploy");
    },
  };
}
