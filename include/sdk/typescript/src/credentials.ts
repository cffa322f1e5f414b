// The pass and the URLs of an agent: follows its file or function, and keeps the old pass while a new one is refused.
import {DEV_ADVICE} from './arguments.js';
import {SluiceError, textOf} from './error.js';
import type {Options} from './options.js';
import type {Platform} from './platform.js';

const REFUSED_MS = 30_000; // until a pass is tried again

/** @internal */
export const isLoopback = (hostname: string) => /^(localhost|127\.[\d.]+|\[::1\])$/.test(hostname);

function urlsOf(routers: Options['routers']): URL[] {
  const texts = Array.isArray(routers) ? routers.map(String) : routers ? String(routers).split(',') : [];
  if (texts.length === 0) {
    throw new SluiceError(`the agent has no routers; specify the URL of a gateway. ${DEV_ADVICE}`);
  }
  return texts.map((text) => {
    const match = /^(?:ws|http)(s?:\/\/[^/?#@\s]+[^?#\s]*?)(?:\/connect)?\/*$/i.exec(text.trim());
    try {
      return new URL(match ? `ws${match[1]}/connect` : '');
    } catch {
      throw new SluiceError(
        `each of the routers must be the URL of a gateway, such as wss://agents.example.com. ${DEV_ADVICE}`);
    }
  });
}

/** @internal */
export class Credentials {
  urls: URL[] = [];
  /** As the program or the file gives it. */
  name = '';
  #latest = '';
  #accepted = '';
  #refusedUntil = 0;
  #problem = {text: '', looks: 0};

  constructor(readonly options: Options, readonly platform: Platform, readonly warn: (text: string) => void) {}

  /** Whether no other pass can ever come. */
  get isFixed(): boolean {
    const {pass, file} = this.options;
    return pass === undefined ? file === undefined : typeof pass !== 'function';
  }

  get #hasNewPass(): boolean {
    return this.#latest !== this.#accepted;
  }

  /** Those that are worth trying, the better one first. */
  passes(): string[] {
    if (!this.#accepted || !this.#hasNewPass) return [this.#latest];
    return performance.now() < this.#refusedUntil ? [this.#accepted, this.#latest] : [this.#latest, this.#accepted];
  }

  accepted(pass: string): void {
    this.#accepted = pass;
  }

  refused(pass: string, why: SluiceError): void {
    if (pass !== this.#latest || !this.#accepted || !this.#hasNewPass || why.retryable) return;
    this.#refusedUntil = performance.now() + REFUSED_MS;
    this.warn(`the agent keeps its earlier pass, because the new one is rejected: ${why.message}`);
  }

  /** Reads the file, and with `asks` calls the program's function. Throws only until a pass has been accepted. */
  async look(asks: boolean): Promise<void> {
    try {
      const {routers, pass, name = ''} = await this.platform.complete(this.options);
      const urls = urlsOf(routers);
      if (typeof pass !== 'function') this.#take(pass);
      for (const url of urls) this.#warnOfClearText(url);
      [this.urls, this.name] = [urls, name];
      if (typeof pass === 'function' && asks) this.#take(await pass());
      this.#problem = {text: '', looks: 0};
    } catch (error) {
      if (!this.#accepted) throw error;
      const text = textOf(error);
      this.#problem = {text, looks: text === this.#problem.text ? this.#problem.looks + 1 : 1};
      // At the first look, the file may have been half written.
      if (asks || this.#problem.looks === 2) this.warn(`the agent keeps its earlier pass and gateways: ${text}`);
    }
  }

  #take(given: string | undefined): void {
    const pass = given?.trim();
    if (pass === undefined || !/^(sluice-pass|eyJ)/.test(pass)) { // each JWT begins so
      throw new SluiceError(
        `the agent needs a pass from 'sluice pass create', or a user's token, which is a JWT. ${DEV_ADVICE}`);
    }
    if (pass !== this.#latest) this.#refusedUntil = 0;
    this.#latest = pass;
  }

  #warnOfClearText({href, protocol, hostname, origin}: URL): void {
    const isSafe = protocol === 'wss:' || isLoopback(hostname);
    if (isSafe || this.urls.some((known) => known.href === href)) return;
    this.warn(`pass and messages are sent in plaintext to ${origin}; use wss://`);
  }
}
