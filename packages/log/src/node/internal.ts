/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
export { createDescriptorReserve, descriptorLimit } from "./descriptor-reserve.ts";
export { FreeSpace } from "./free-space.ts";
