/// <reference types="node" preserve="true" />
export { KVStoreClient } from "./client.js";
export * from "./errors.js";
export type * from "./types.js";
export { VERSION } from "./version.js";
