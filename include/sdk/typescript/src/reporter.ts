// The interface through which the parts of an agent update its counters and warn the program.
import type {Operation} from './arguments.js';

/** @internal */
export interface Reporter {
  count(name: string, times?: number): void;
  warn(text: string, cause?: unknown): void;
  checkOptions(operation: Operation, options: unknown): void;
}
