/** The machines of the option `processes` in one run, with the network between them. */
import type { ProcessTools } from "../options.ts";
import type { ClientStage } from "../clients/stage.ts";
import type { UserClient } from "../clients/user-client.ts";
import type { HostAim } from "../faults/host-aim.ts";
import { HostFaults } from "../faults/host-faults.ts";
import { Host, type HostSurroundings } from "./host.ts";
import { Links } from "../faults/links.ts";
import type { Roles } from "../faults/roles.ts";

export class Hosts implements HostSurroundings {
  readonly stage: ClientStage;
  readonly all: ReadonlyMap<string, Host>;
  readonly links: Links;
  readonly roles: Roles;
  readonly aim: HostAim;
  readonly faults: HostFaults = new HostFaults(this);

  constructor(stage: ClientStage, names: readonly string[], aim: HostAim) {
    this.stage = stage;
    this.roles = aim.roles;
    this.links = new Links(stage.cluster.time, names);
    this.aim = aim;
    this.all = new Map(names.map((name) => [name, new Host(this, name)]));
  }

  /** Gives a new life the network and the disk of its process. */
  boot(name: string, life: UserClient): Pick<ProcessTools, "name" | "net" | "disk"> {
    return this.all.get(name)!.boot(life);
  }
}
