/** The release that this code belongs to. A test compares it with package.json. */
export const RELEASE = "0.10.0";
