import assert from "node:assert/strict";
import { GROUP_MAP_TOPIC, groupMapAnswer, LOCATE_TOPIC, locateCodecs } from "@quorate/client";
import { kvMachine } from "@quorate/kv";
import { initialMembers, type Replica } from "@quorate/log";
import { keyed, rangesMachine } from "@quorate/keyed";
import { compose, fromReducer, type MachineDefinition, type Shape } from "@quorate/machine";
import type { ClientPortOptions } from "@quorate/net";
import { initialGroupMap, initialPositions, type GroupMap, groupOf, hasKey, hintsOfMap } from "@quorate/ranges";
import type { ClusterOptions } from "../log/memory-cluster.ts";
import { ServedCluster } from "./served-cluster.ts";

/** A list of words for each key. A command appends a word, and returns the number of words. */
export const rooms = keyed(
  fromReducer({
    name: "rooms",
    version: 1,
    initial: [] as readonly string[],
    apply: (words: readonly string[], word: string) => [[...words, word], words.length + 1],
  }),
);

/** The sessions that visit each key. A session leaves when it ends. */
export const visitors = keyed(
  fromReducer({
    name: "visitors",
    version: 1,
    initial: [] as readonly number[],
    apply: (sessions: readonly number[], _command: null, { session }) => [[...sessions, session], session],
    sessionEnded: (sessions: readonly number[], session) => sessions.filter((each) => each !== session),
  }),
);

const KEYED = [rooms, visitors] as unknown as readonly MachineDefinition<Shape>[];
/** Node 4 has no replica of these groups. */
const MEMBERS: Readonly<Record<number, readonly number[]>> = { 2: [1, 2, 3], 3: [1, 2, 3], 4: [1, 2, 3] };
const GROUP_COUNT = 3;

/**
 * A served cluster of four nodes whose keyed machines run in the groups 2 to 4. Only nodes 1 to 3
 * have replicas of these groups.
 */
export class KeyedCluster extends ServedCluster {
  /** The map that the nodes give to clients; null if they have none yet. */
  map: GroupMap | null = initialGroupMap(1, GROUP_COUNT, []);
  /** Groups whose replicas do not reach each other. */
  readonly brokenGroups: Set<number>;
  /** By node and group. */
  readonly #replicas = new Map<string, Replica>();

  /** @param inMainGroup - whether group 1 has the keyed machines, as after an upgrade. */
  constructor(options: Partial<ClusterOptions> = {}, inMainGroup: boolean = false) {
    const onlyIfPresent = inMainGroup ? [] : KEYED.map(({ name }) => name);
    const brokenGroups = new Set<number>();
    super({
      nodes: 4,
      machine: () => compose([kvMachine() as unknown as MachineDefinition<Shape>, ...KEYED], { onlyIfPresent }),
      transport: (network) => {
        const send = network.send.bind(network);
        return Object.assign(network, {
          send: (...message: Parameters<typeof send>): void => {
            if (!brokenGroups.has(message[0])) send(...message);
          },
        });
      },
      ...options,
    });
    this.brokenGroups = brokenGroups;
  }

  override start(id: number): void {
    super.start(id);
    for (const [name, members] of Object.entries(MEMBERS)) {
      const group = Number(name);
      this.#replicas.delete(`${id}/${group}`);
      if (!members.includes(id)) continue;
      const owned = rangesMachine([initialPositions(group, GROUP_COUNT)]) as unknown as MachineDefinition<Shape>;
      const machine = compose([owned, ...KEYED], { group });
      this.cluster.node(id).host!.open({ group, machine, members: initialMembers(members) }, (error, replica) => {
        if (error === null) this.#replicas.set(`${id}/${group}`, replica);
      });
    }
  }

  override kill(id: number): void {
    super.kill(id);
    for (const group of Object.keys(MEMBERS)) this.#replicas.delete(`${id}/${group}`);
  }

  protected override portOptions(id: number): Partial<ClientPortOptions> {
    const node = this.cluster.node(id);
    return {
      replica: (group) => (group === 1 ? node.replica : this.replica(id, group)),
      answerNodeRequest: (topic, content, done) => {
        if (topic === GROUP_MAP_TOPIC) return done(null, groupMapAnswer.encode(this.map));
        assert.equal(topic, LOCATE_TOPIC);
        const { machine, key } = locateCodecs.request.decode(content);
        done(null, locateCodecs.answer.encode(hintsOfMap(this.map!, machine).find((hint) => hasKey(hint, key))!));
      },
    };
  }

  replica(id: number, group: number): Replica | null {
    return this.#replicas.get(`${id}/${group}`) ?? null;
  }

  /** Returns the node that leads a group and accepts writes; 0 if there is none. */
  leaderOf(group: number): number {
    if (group === 1) return this.cluster.leader();
    const leads = (id: number): boolean => {
      const state = this.replica(id, group)?.state();
      return state !== undefined && state.openBallot !== 0 && state.versions.size > 0;
    };
    return MEMBERS[group]!.find(leads) ?? 0;
  }

  /** Starts all nodes, and lets node 1 lead group 2, node 2 group 3, and node 3 group 4. */
  startWithLeaders(): void {
    const { time } = this.cluster;
    this.startAll();
    this.cluster.awaitLeader();
    for (const group of [2, 3, 4]) this.lead(group - 1, group);
    // The nodes hear of the leaders with the next heartbeats.
    time.run(200);
  }

  /** Lets a node lead a group. */
  lead(node: number, group: number): void {
    const { time } = this.cluster;
    time.until(`group ${group} has a leader`, () => this.leaderOf(group) !== 0);
    const leader = this.leaderOf(group);
    if (leader !== node) this.replica(leader, group)!.transferTo(node, (error) => assert.equal(error, null));
    time.until(`node ${node} leads group ${group}`, () => this.leaderOf(group) === node);
  }

  /** Returns a key that belongs to `group` according to the first map. */
  keyIn(group: number, number: number = 0): string {
    const map = initialGroupMap(1, GROUP_COUNT, []);
    for (let index = 0, left = number; ; index++) {
      const key = `key ${index}`;
      if (groupOf(map, rooms.name, key) === group && left-- === 0) return key;
    }
  }
}
