import { InvalidArgumentError } from "commander";

import { QuorateError } from "@quorate/base";
import { splitList } from "../../shared/options.ts";
import { parseSite } from "../../shared/site-options.ts";

/** All nodes of `quorate up` are processes on one machine, and voters of the main group. */
export const UP_NODES_MAX = 15;
/** The arbiter is shown, killed and cut off like a site with this name. */
export const ARBITER_SITE = "arbiter";
const FIRST_PORT = 7401;
const FIRST_ETCD_PORT = 2379;

/** The number of nodes in each site. */
export type SiteSizes = ReadonlyMap<string, number>;

/** A node that `quorate up` runs. */
export interface UpNode {
  readonly id: number;
  /** As `host:port`. */
  readonly address: string;
  readonly site: string | undefined;
  readonly zone: string | undefined;
  /** The address for clients of etcd. */
  readonly etcd?: string;
}

/** The processes of `quorate up`. */
export interface UpLayout {
  readonly nodes: readonly UpNode[];
  /** The only node of a second cluster; null if there is none. */
  readonly arbiter: UpNode | null;
  /** The round trip between any two sites. */
  readonly rttMs: number;
}

/** The options of `quorate up` that determine its {@link UpLayout}. */
export interface LayoutOptions {
  readonly sites?: SiteSizes | undefined;
  /** By default, the ports from 7401 on. */
  readonly ports?: readonly number[] | undefined;
  /** True stands for the ports from 2379 on. */
  readonly etcd?: true | readonly number[] | undefined;
  readonly zones?: readonly string[] | undefined;
  readonly arbiter?: boolean | undefined;
  readonly rtt?: number | undefined;
}

/** Parses sizes of sites such as `east=3,west=3`. A site without a number has one node. */
export function parseSiteSizes(text: string): SiteSizes {
  const sizes = new Map<string, number>();
  for (const part of splitList(text)) {
    const [, name, size = "1"] = /^([^=]*)(?:=\s*([1-9]\d*))?$/.exec(part) ?? [];
    if (name === undefined) throw new InvalidArgumentError(`"${part}" is not site=nodes, as in east=3`);
    const site = parseSite(name);
    if (site === ARBITER_SITE) throw new InvalidArgumentError(`the name ${site} is reserved for --arbiter`);
    if (sizes.has(site)) throw new InvalidArgumentError(`site ${site} is named twice`);
    sizes.set(site, Number(size));
  }
  const total = [...sizes.values()].reduce((sum, size) => sum + size, 0);
  if (total < 1 || total > UP_NODES_MAX)
    throw new InvalidArgumentError(`the sites must have 1 to ${UP_NODES_MAX} nodes together, as in east=3,west=3`);
  return sizes;
}

/** @throws QuorateError `BAD_OPTION` unless there is one port for each process. */
export function layoutOf({ sites, ports, etcd, zones = [], arbiter = false, rtt = 0 }: LayoutOptions): UpLayout {
  const siteOfEach = [...(sites ?? [[undefined, 3] as const])].flatMap(([site, size]) =>
    Array.from({ length: size }, () => site),
  );
  const addresses = addressesOf("--ports", ports, FIRST_PORT, siteOfEach.length + Number(arbiter));
  const etcdAddresses =
    etcd && addressesOf("--etcd", etcd === true ? undefined : etcd, FIRST_ETCD_PORT, siteOfEach.length);
  return {
    nodes: siteOfEach.map((site, index) => ({
      id: index + 1,
      address: addresses[index]!,
      site,
      zone: zones[index],
      ...(etcdAddresses && { etcd: etcdAddresses[index]! }),
    })),
    arbiter: arbiter ? { id: 1, address: addresses.at(-1)!, site: ARBITER_SITE, zone: undefined } : null,
    rttMs: rtt,
  };
}

function addressesOf(flag: string, ports: readonly number[] | undefined, firstPort: number, count: number): string[] {
  const usualPorts = Array.from({ length: count }, (_, index) => firstPort + index);
  if (ports !== undefined && ports.length !== count) {
    const wanted = `${count} different ports such as ${usualPorts.join(",")}`;
    throw new QuorateError("BAD_OPTION", `${flag} ${ports.join(",")} is not a list of ${wanted}`, {
      outcome: "not-applied",
    });
  }
  return (ports ?? usualPorts).map((port) => `127.0.0.1:${port}`);
}
