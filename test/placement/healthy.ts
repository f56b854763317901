import type { HealthReport } from "@quorate/placement";

export const HEALTHY: HealthReport = {
  pausedShare: 0,
  cpuShare: 0,
  isDiskStalled: false,
  avoidsLeading: false,
  obstacle: "none",
};
