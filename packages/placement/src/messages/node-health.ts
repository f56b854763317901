import { checkBoolean, checkNumber, type Codec, messageCodec, nameField, objectField } from "@quorate/base";
import type { HealthReport } from "../view.ts";

/** Encodes the answer to the node request `health`. */
export const healthReportCodec: Codec<HealthReport> = messageCodec(
  objectField<HealthReport>({
    pausedShare: checkNumber(0, 1),
    cpuShare: checkNumber(0, 1),
    isDiskStalled: checkBoolean,
    avoidsLeading: checkBoolean,
    obstacle: nameField({ none: 1, "disk-stalled": 2, "disk-full": 3, "memory-full": 4 }),
  }),
);
