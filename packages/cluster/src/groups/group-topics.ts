import { GROUP_MAP_TOPIC } from "@quorate/client";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import { DISK_TOPIC, diskCodecs } from "./disk-survey.ts";
import { ACTIVATE_TOPIC, activateGroups, activationCodecs } from "./group-upgrades.ts";
import type { KeyedGroups } from "./keyed-groups.ts";

/** Returns the functions that answer node requests about the keyed groups, by topic. */
export function groupTopics(groups: KeyedGroups): Readonly<Record<string, AnswerTopic>> {
  return {
    [GROUP_MAP_TOPIC]: () => groups.encodeMap(),
    [DISK_TOPIC]: (content) => diskCodecs.report.encode(groups.reportDisk(decodeContent(diskCodecs.request, content))),
    [ACTIVATE_TOPIC]: async (content) => {
      const force = decodeContent(activationCodecs.force, content);
      groups.activateMachines();
      return activationCodecs.groups.encode(await activateGroups(groups.replicas, force));
    },
  };
}
