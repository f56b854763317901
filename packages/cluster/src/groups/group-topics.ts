import { GROUP_MAP_TOPIC } from "@quorate/client";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import { DISK_TOPIC, diskCodecs, FULL_DISK_TOPIC, type SurveyTopic } from "./disk-survey.ts";
import { ACTIVATE_TOPIC, activateGroups, activationCodecs } from "./group-upgrades.ts";
import type { KeyedGroups } from "./keyed-groups.ts";

/** Returns the functions that answer node requests about the keyed groups, by topic. */
export function groupTopics(groups: KeyedGroups): Readonly<Record<string, AnswerTopic>> {
  const report = (topic: SurveyTopic, content: Uint8Array): Uint8Array =>
    diskCodecs.report.encode(groups.reportDisk(decodeContent(diskCodecs.request, content), topic));
  return {
    [GROUP_MAP_TOPIC]: () => groups.encodeMap(),
    [DISK_TOPIC]: (content) => report(DISK_TOPIC, content),
    [FULL_DISK_TOPIC]: (content) => report(FULL_DISK_TOPIC, content),
    [ACTIVATE_TOPIC]: async (content) => {
      const force = decodeContent(activationCodecs.force, content);
      groups.activateMachines();
      return activationCodecs.groups.encode(await activateGroups(groups.replicas, force));
    },
  };
}
