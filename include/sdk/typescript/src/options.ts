// How a program connects.
import type {Telemetry} from './traces.js';

export interface Options {
  /**
   * The URLs of gateways, such as wss://agents.example.com, best first. In Node.js by default SLUICE_ROUTERS, or
   * SLUICE_URL if that has no URL.
   */
  routers?: string | readonly string[];
  /**
   * From `sluice pass create`, or the access token of a user who has signed in. A function is asked for each
   * connection, and before the pass ends. In Node.js by default SLUICE_PASS.
   */
  pass?: string | (() => string | Promise<string>);
  /** Only in Node.js: the agent's file, which has both. The agent follows its changes. */
  file?: string;
  /** organisation/namespace/service/instance, or only the instance. By default the first gateway chooses one. */
  name?: string;
  /** Messages that are accepted and not handled yet. Default: 1000. */
  maxWaiting?: number;
  /** For a gateway to register the agent. Default: 5000. */
  openTimeoutMs?: number;
  /** For which a call waits while there is no connection. Default: 10,000. */
  acceptTimeoutMs?: number;
  /** To finish the work at the end. Default: 20,000. */
  closeTimeoutMs?: number;
  /** Whether the agent returns to its first gateway. By default, it does unless it receives records or posts. */
  failback?: boolean;
  /** Hears of lost gateways, failed handlers, dropped messages and the end of the pass. Default: console.warn. */
  onWarning?: (text: string, cause?: unknown) => void;
  /** The module `@opentelemetry/api`. With it, calls and handlers have spans. */
  telemetry?: Telemetry;
  /** Only in Node.js: further options of https.request(), such as `ca`, or the `agent` of a proxy. */
  https?: object;
}
