// The responses that several pages use. api/openapi.yaml describes their members.
import { createContext, useContext } from "react";
import { parseDuration, type Unit } from "./format";
import type { Resource } from "./resource";

export interface Finding {
  severity: "problem" | "warning" | "note";
  node: string;
  what: string;
  detail: string;
  advice: string;
  runbook: string;
}

export interface ClusterNode {
  id: number;
  name: string;
  state: string;
  liveness: "alive" | "suspected" | "dead";
  zone: string;
  learner: boolean;
  http: string;
  resp: string;
  leaders: number;
  followers: number;
  peers?: number[];
  version?: string;
  uptime_seconds?: number;
  disk_bytes?: number;
  disk_free_bytes?: number;
  memory_bytes?: number;
  requests_per_second?: number;
}

export interface Health {
  health: "healthy" | "warning" | "problem";
  summary: string;
  node: string;
  cluster_version: number;
  finding_count: number;
  findings: Finding[];
  nodes: ClusterNode[];
}

export type Values = (number | null)[];

export interface Series {
  name: string;
  unit: Unit;
  cluster: Values;
  lowest?: Values;
  highest?: Values;
  nodes: { name: string; values: Values }[];
}

export interface SeriesList {
  from_ms: number;
  step_ms: number;
  series: Series[];
  missing: string[];
}

export interface ClusterEvent {
  at_ms: number;
  text: string;
  problem: boolean;
}

export interface Keyspace {
  name: string;
  replication: "strong" | "quorum";
  history: string;
  /** The Redis database number that it was given. */
  database?: number;
}

export const HealthContext = createContext<Resource<Health>>({ reload: () => undefined });
export const useHealth = (): Resource<Health> => useContext(HealthContext);

/** The Redis database that a keyspace is, if any. */
export function databaseOf(keyspace: string): number | undefined {
  const number = keyspace === "default" ? "0" : /^redis\/(\d+)$/.exec(keyspace)?.[1];
  return number === undefined ? undefined : Number(number);
}

/** How far back the keys can be read and restored. */
export const historySeconds = (space: Keyspace): number =>
  space.replication === "quorum" ? 0 : parseDuration(space.history);
