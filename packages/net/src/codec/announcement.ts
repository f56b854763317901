import { expectInt, expectList, expectTuple } from "@quorate/base";
import type { Announcement, Shortage, ShortageLevel } from "@quorate/log";
import { NODE_MAX } from "@quorate/paxos";
import { readNumber, FRAME_LIMITS, readNatural, readText } from "./check.ts";

type Tuple = readonly unknown[];

/** The fields that are true at each level of a disk. `regainsSpace` is added if the shortage passes. */
const DISK_FIELDS: Readonly<Record<ShortageLevel, readonly string[]>> = {
  none: [],
  low: ["diskLow"],
  full: ["diskFull", "diskLow", "regainsLog"],
  strained: ["diskFull", "diskLow", "regainsLog", "diskStrained"],
  overdrawn: ["diskFull", "diskLow"],
};

/**
 * Encodes an announcement, in which a node describes itself to its peers. Each field becomes a pair
 * of its name and its value. So newer programs can add fields, and older ones ignore them.
 */
export function encodeAnnouncement({
  machines,
  limits,
  settings,
  addresses,
  disk,
  logExhausted,
  memory,
  timeline,
  invitation,
  clusterId,
  nodeJs,
  calmHeartbeatMs,
}: Announcement): readonly Tuple[] {
  return [
    ["machines", machines.map(({ name, versionMin, versionMax }) => [name, versionMin, versionMax])],
    ["limits", Object.entries(limits)],
    ["settings", Object.entries(settings)],
    ["addresses", addresses.map(({ node, version, endpoint }) => [node, version, endpoint])],
    ...encodeDisk(disk),
    ...(logExhausted === true ? [["logExhausted", true]] : []),
    ...(memory === undefined ? [] : [["memoryFull", true]]),
    ...(timeline === undefined ? [] : [["timeline", [timeline.number, timeline.id, timeline.isOpen]]]),
    ...(invitation === undefined
      ? []
      : [["invitation", [invitation.nodes, invitation.kept.map(({ number, id }) => [number, id])]]]),
    ...(clusterId === undefined ? [] : [["clusterId", clusterId]]),
    ...(nodeJs === undefined ? [] : [["nodeJs", nodeJs]]),
    ...(calmHeartbeatMs === undefined ? [] : [["calmHeartbeatMs", calmHeartbeatMs]]),
  ];
}

/**
 * Decodes an announcement. Ignores fields with unknown names, which a newer program may send.
 * Fields that an older program did not send stay empty.
 */
export function decodeAnnouncement(value: unknown): Announcement {
  const fields = new Map(
    expectList(value, FRAME_LIMITS.statusFieldsMax).map((pair) => {
      const [name, content] = expectTuple(pair, 2);
      return [readText(name), content] as const;
    }),
  );
  const readTuples = (name: string, length: number): readonly Tuple[] =>
    expectList(fields.get(name) ?? [], FRAME_LIMITS.statusFieldsMax).map((item) => expectTuple(item, length));
  const readNumbers = (name: string): Readonly<Record<string, number>> =>
    Object.fromEntries(readTuples(name, 2).map(([key, number]) => [readText(key), readNumber(number)]));
  return {
    kind: "announcement",
    machines: readTuples("machines", 3).map(([name, versionMin, versionMax]) => ({
      name: readText(name),
      versionMin: readNatural(versionMin),
      versionMax: readNatural(versionMax),
    })),
    limits: readNumbers("limits"),
    settings: readNumbers("settings"),
    addresses: readTuples("addresses", 3).map(([node, version, endpoint]) => ({
      node: expectInt(node, 1, NODE_MAX),
      version: readNatural(version),
      endpoint: readText(endpoint),
    })),
    ...readDisk((name) => fields.get(name) === true),
    ...(fields.get("logExhausted") === true ? { logExhausted: true } : {}),
    ...(fields.get("memoryFull") === true ? { memory: { level: "full", isPassing: false } } : {}),
    ...(fields.has("timeline") ? { timeline: readTimeline(fields.get("timeline")) } : {}),
    ...(fields.has("invitation") ? { invitation: readInvitation(fields.get("invitation")) } : {}),
    ...(fields.has("clusterId") ? { clusterId: readNatural(fields.get("clusterId")) } : {}),
    ...(fields.has("nodeJs") ? { nodeJs: readText(fields.get("nodeJs")) } : {}),
    ...(fields.has("calmHeartbeatMs") ? { calmHeartbeatMs: readNatural(fields.get("calmHeartbeatMs")) } : {}),
  };
}

function encodeDisk(disk: Shortage | undefined): readonly Tuple[] {
  const names = [...DISK_FIELDS[disk?.level ?? "none"], ...(disk?.isPassing === true ? ["regainsSpace"] : [])];
  return names.map((name) => [name, true]);
}

function readDisk(isSet: (name: string) => boolean): Pick<Announcement, "disk"> {
  if (!isSet("diskFull")) return isSet("diskLow") ? { disk: { level: "low", isPassing: false } } : {};
  const isPassing = isSet("regainsSpace");
  if (!isSet("regainsLog")) return { disk: { level: "overdrawn", isPassing } };
  return { disk: { level: isSet("diskStrained") ? "strained" : "full", isPassing } };
}

function readInvitation(value: unknown): NonNullable<Announcement["invitation"]> {
  const [nodes, kept] = expectTuple(value, 2);
  return {
    nodes: expectList(nodes, NODE_MAX).map((node) => expectInt(node, 1, NODE_MAX)),
    kept: expectList(kept, FRAME_LIMITS.statusFieldsMax).map((timeline) => {
      const [number, id] = expectTuple(timeline, 2);
      return { number: readNatural(number), id: readNatural(id) };
    }),
  };
}

function readTimeline(value: unknown): NonNullable<Announcement["timeline"]> {
  const [number, id, isOpen] = expectTuple(value, 3);
  return { number: readNatural(number), id: readNatural(id), isOpen: isOpen === true };
}
