import type { Message } from '#ternmq/client/index.ts'
import type { Shop } from './shop.ts'

const topic = 'odd-text'

/** A page that took this for HTML would set `window.wasRun`. */
const IMAGE = '<img src=x onerror=window.wasRun=true>'
const SCRIPT = '<script>window.wasRun=true</script>'

/** The first key of each message names what is odd about it. */
const MESSAGES: readonly Omit<Message, 'topic'>[] = [
  {
    keys: ['html', '<img/src=x/onerror=window.wasRun=true>'],
    tag: IMAGE,
    properties: { [IMAGE]: SCRIPT },
    body: IMAGE,
  },
  {
    keys: ['script', SCRIPT],
    tag: SCRIPT,
    body: JSON.stringify({ comment: SCRIPT, link: 'javascript:window.wasRun=true' }),
  },
  { keys: ['formula', '=1+1'], tag: '=SUM(A1:A9)', properties: { note: '@SUM(1+1)' }, body: '=1+2";=3+4' },
  { keys: '+1+1', tag: '-2+3', body: '\t=1+1\r\n@SUM(1,1),"quoted"' },
  {
    keys: ['chinese', '订单-4711'],
    tag: '已付款',
    properties: { 城市: '杭州' },
    body: '{"商品":"台灯","备注":"请在下午送达"}',
  },
  { keys: ['emoji', '🎁'], tag: '🚚', properties: { mood: '👩‍👩‍👧' }, body: 'Thank you! 🎉 👍🏽 🇨🇭' },
  {
    keys: ['right-to-left', 'invoice\u202Efdp.exe'],
    tag: '\u202Edetaerc',
    body: 'مرحبا \u200Fשלום \u202Ereversed',
  },
  { keys: 'binary', tag: 'binary', body: Uint8Array.from({ length: 256 }, (_, index) => 255 - index) },
  { keys: 'large', tag: 'large', body: 'One line of a body of 1 MiB ...\n'.repeat(32_768) },
  { keys: 'long-number', tag: 'json', body: '{"id":9223372036854775807,"price":1.10,"ratio":1e400}' },
]

/** Text that must stay text: in messages, and in the name of a member of the group `odd-readers`. */
export async function addOddText(shop: Shop): Promise<void> {
  const producer = await shop.producer('guest-book')
  for (const message of MESSAGES) await producer.send({ topic, ...message })
  const reader = await shop.member(IMAGE, { group: 'odd-readers', topic })
  await shop.untilConsumed(topic, 'odd-readers', [reader])
}
