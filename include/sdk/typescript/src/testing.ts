// Tests of a handler, without an agent or a gateway. The handler runs by the same code as in an agent.
//
//     const reply = await handle(translate, message('Good morning'));
//     assert.equal(reply.text, 'Bonjour');
import {Call, Input, NORMAL_PRIORITY} from './call.js';
import {HandlerError, SluiceError, encodeOutput, refusalOf} from './error.js';
import {EMPTY, Kind, type Fields} from './frames.js';
import type {JobAttempt} from './job-attempt.js';
import {retryDelayText, wholeBytes} from './job-protocol.js';
import {Message} from './message.js';
import {encodeMetadata, encodeUser, type MetadataOptions} from './metadata.js';
import {bytesOf, partsOf, type Payload} from './payload.js';
import {answer, type Handler} from './service.js';

export interface MessageOptions {
  capability?: string;
  sender?: string;
  /** The whole name of an agent, which has sealed the request, with its `tenant` (1) and `user`. */
  caller?: string;
  tenant?: number;
  user?: string;
  /** The user for whom the caller acts, such as 'acme/prod/people/ann'. It replaces `user` in `message.user`. */
  forUser?: MetadataOptions['forUser'];
  metadata?: MetadataOptions['metadata'];
  type?: number;
  priority?: number;
  timeoutMs?: number;
  traceparent?: string;
  tracestate?: string;
  /** An id that makes the request an `attempt` (1) of a job, whose handler finds the `checkpoint`. */
  job?: string;
  attempt?: number;
  checkpoint?: Payload;
  /** Cancels the request, as a caller does. */
  signal?: AbortSignal;
}

const NOBODY = '00000000-0000-0000-0000-000000000000';
/** Of the messages that are not handled yet. */
const requests = new WeakMap<Input, {call: Call; written: Message[]}>();

/** What the requester would have got. Its content is all parts, joined. */
export class Reply extends Message {
  readonly parts: Message[];
  /** The text of the requester's error. */
  readonly error: string | undefined;
  /** That of a HandlerError; otherwise 0. */
  readonly code: number;

  /** @internal */
  constructor(parts: Message[], error?: SluiceError) {
    const joined = new Uint8Array(parts.reduce((size, {data}) => size + data.length, 0));
    let at = 0;
    const chunkEnds = parts.map(({data}) => {
      joined.set(data, at);
      return at += data.length;
    });
    super(joined, {from: NOBODY}, chunkEnds);
    this.parts = parts;
    this.error = error?.message;
    this.code = error?.code ?? 0;
  }
}

function callerIn({caller: name, tenant = 1, user}: MessageOptions): Fields['caller'] {
  if (name === undefined && user === undefined) return undefined;
  const service = /^([^/]+\/[^/]+\/[^/]+)\/[^/]+$/.exec(name ?? '')?.[1];
  if (!name || !service) throw new SluiceError("a caller must be a name such as 'acme/prod/web/1'");
  return {name, service, tenant, pass_id: '0'.repeat(16), user};
}

function userIn({forUser}: MessageOptions, caller: Fields['caller']): Fields['user'] {
  const parts = encodeUser(forUser ?? '').split('/');
  if (parts.length > 3) return {name: parts.slice(3).join('/'), service: parts.slice(0, 3).join('/'), delegated: true};
  return caller?.user ? {name: caller.user, service: caller.service, delegated: false} : undefined;
}

/** The checkpoint stays in memory, where the test can load it after the handler has ended. */
function jobIn({job: id, attempt = 1, checkpoint, signal}: MessageOptions): JobAttempt | undefined {
  if (id === undefined) return undefined;
  const copy = (payload: Payload) =>
    new Message(new Uint8Array(encodeOutput(() => wholeBytes(payload, 'a checkpoint', 1))), {});
  let saved = checkpoint === undefined ? undefined : copy(checkpoint);
  return {id, attempt, load: async () => saved, async save(payload) {
    if (signal?.aborted) throw new SluiceError('this attempt has ended', 'cancelled');
    saved = copy(payload);
  }, setRetryDelayMs: async (delayMs) => void retryDelayText(delayMs)};
}

/** Makes a request. An iterator gives a message in parts, as a handler with `parts: true` gets it. */
export function message(payload?: Payload, options: MessageOptions = {}): Input {
  const {capability, sender = NOBODY, type, priority = NORMAL_PRIORITY, timeoutMs, signal} = options;
  const parts = partsOf(payload) ?? [payload];
  if (!(Symbol.iterator in parts)) throw new SluiceError('the chunks of a test message must come from an iterator');
  const [first = EMPTY, ...further] = Array.from(parts, (part) => new Uint8Array(bytesOf(part)));
  const written: Message[] = [];
  const call = new Call('request', timeoutMs);
  call.connection = {
    forget: () => undefined,
    nextTurn: () => Promise.resolve(),
    send(kind, last, _number, _fields, data = EMPTY) {
      if (kind !== Kind.part || (last && data.length === 0)) return;
      written.push(new Message(new Uint8Array(data), {from: NOBODY}));
    },
  };
  call.number = 2;
  call.priority = priority;
  call.job = jobIn(options);
  call.ownTenant = options.tenant ?? 1;
  const caller = callerIn(options);
  call.fields = {from: sender, caller, capability, type, traceparent: options.traceparent,
    tracestate: options.tracestate, metadata: encodeMetadata(options.metadata ?? {}), user: userIn(options, caller)};
  const frame = {call: call.number, last: false, fields: {}, payload: EMPTY};
  call.take({...frame, kind: Kind.credit, fields: {bytes: Infinity}});
  for (const part of further) call.take({...frame, kind: Kind.part, payload: part});
  call.take({...frame, kind: Kind.part, last: true});
  const cancel = () => call.hasEnded || call.fail(new SluiceError('the call was cancelled', 'cancelled', 'yes'));
  if (signal?.aborted) cancel();
  signal?.addEventListener('abort', cancel);
  const input = new Input(first, call);
  requests.set(input, {call, written});
  return input;
}

/** Runs a handler as an agent does. A message can be handled once. */
export async function handle(handler: Handler, input: Input): Promise<Reply> {
  const request = requests.get(input);
  if (!request) throw new SluiceError('handle() needs a new message from message()');
  requests.delete(input);
  const {call, written} = request;
  try {
    await answer(handler, input, call);
  } catch (error) {
    if (!call.failure && !(error instanceof HandlerError)) console.warn('sluice: the handler has failed', error);
    call.fail(refusalOf(error, call.job !== undefined));
  }
  return new Reply(written, call.failure?.error as SluiceError | undefined);
}
