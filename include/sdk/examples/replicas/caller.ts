// Has each of its arguments completed, all at once. It names a capability, never a replica or an address.
import {SluiceError, connect} from 'sluice-agent';

const agent = await connect();
const began = performance.now();

async function complete(prompt: string, index: number): Promise<void> {
  const say = (news: string) =>
    console.log(`   ${((performance.now() - began) / 1000).toFixed(1)} s  call ${index + 1}  ${news}`);
  let text = prompt;
  for (let attempt = 1; ; attempt++) {
    try {
      const before = text;
      for await (const part of agent.stream('@complete', text, {timeoutMs: 60_000})) {
        if (text === before) say(`replica ${part.sender.slice(0, 6)} streams: ${text}${part.text} ...`);
        text += part.text;
      }
      return say(`done: ${text}`);
    } catch (error) {
      if (!(error instanceof SluiceError) || attempt === 3) throw error;
      // Sluice never repeats a call whose reply has begun. This service can go on from any word, so it is safe here.
      say(`asks again, because ${error.message}`);
    }
  }
}

try {
  await Promise.all(process.argv.slice(2).map(complete));
} finally {
  await agent.close();
}
