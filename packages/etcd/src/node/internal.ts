/** What the other packages of the workspace use. Import it on demand: it loads protobufjs and HTTP/2. */
export { EtcdClient } from "./client.ts";
export { EtcdPort } from "./port.ts";
