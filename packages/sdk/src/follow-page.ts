import type { FollowPage } from "@quorate/client";

const EVENTS = ["pagehide", "visibilitychange", "pageshow"];

/** Workers have no `document`, and get no event before they end. */
const page = globalThis as unknown as EventTarget & { readonly document?: { readonly visibilityState: string } };

/**
 * A page is left once it has got `pagehide` and is hidden. Browsers differ in the order of these two events. Pages save
 * their work in listeners of either, and need the session for that. So each event moves our listener for the other
 * one behind those of the page.
 */
export const followPage: FollowPage = ({ left, returned }) => {
  const { document } = page;
  if (document === undefined) return () => undefined;
  let isLeaving = false;
  const stop = (): void => {
    for (const type of EVENTS) page.removeEventListener(type, handle);
  };
  const listenLast = (except?: string): void => {
    for (const type of EVENTS.filter((each) => each !== except)) {
      page.removeEventListener(type, handle);
      page.addEventListener(type, handle);
    }
  };
  const handle = ({ type }: Event): void => {
    listenLast(type);
    if (type === "pagehide") isLeaving = true;
    if (!isLeaving) return;
    if (type === "pageshow") {
      isLeaving = false;
      returned();
    } else if (document.visibilityState === "hidden") left();
  };
  listenLast();
  return stop;
};
