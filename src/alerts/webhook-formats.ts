import { terminalText } from '../base/written/terminal-text.ts'
import type { AlertSettings } from './alert-settings.ts'
import { byKindAndStatus, type Notice, sentenceOf } from './notice.ts'

/** What a kind of receiver expects. */
export interface WebhookFormat {
  /** Notices in one request. */
  readonly batchMax: number
  readonly body: (notices: readonly Notice[]) => object
  /** Field of the response that is not 0 after a failure. These services respond with status 200 even then. */
  readonly errorField?: string
}

type FormatName = Exclude<AlertSettings['alertFormat'], 'auto'>

/** Chats limit the messages per minute, so a storm becomes one message that counts most of it. */
const CHAT_BATCH_MAX = 1000

/** WeCom accepts 2,048 bytes. The rest is for the counts. */
const LINES_BYTES_MAX = 1400
const LINE_LENGTH_MAX = 450

const textRobot: WebhookFormat = {
  batchMax: CHAT_BATCH_MAX,
  body: (notices) => ({ msgtype: 'text', text: { content: textOf(notices) } }),
  errorField: 'errcode',
}

const formats: Readonly<Record<FormatName, WebhookFormat>> = {
  json: { batchMax: 100, body: (alerts) => ({ text: blockOf(alerts), alerts }) },
  slack: { batchMax: CHAT_BATCH_MAX, body: (notices) => ({ text: blockOf(notices) }) },
  dingtalk: textRobot,
  wecom: textRobot,
  feishu: {
    batchMax: CHAT_BATCH_MAX,
    body: (notices) => ({ msg_type: 'text', content: { text: textOf(notices) } }),
    errorField: 'code',
  },
}

const FORMAT_BY_HOST: ReadonlyMap<string, FormatName> = new Map([
  ['hooks.slack.com', 'slack'],
  ['oapi.dingtalk.com', 'dingtalk'],
  ['qyapi.weixin.qq.com', 'wecom'],
  ['open.feishu.cn', 'feishu'],
  ['open.larksuite.com', 'feishu'],
])

export function formatOf(name: AlertSettings['alertFormat'], { hostname }: URL): WebhookFormat {
  return formats[name === 'auto' ? (FORMAT_BY_HOST.get(hostname) ?? 'json') : name]
}

/** In a block of code, `_` and `|` of names are no Markdown. */
function blockOf(notices: readonly Notice[]): string {
  return `\`\`\`\n${textOf(notices)}\n\`\`\``
}

/** The text begins with "TernMQ", which DingTalk and Feishu robots can require as their keyword. */
function textOf(notices: readonly Notice[]): string {
  const lines = [inert(`TernMQ ${notices[0]?.cluster}/${notices[0]?.broker}`)]
  let bytes = Buffer.byteLength(lines.join())
  for (const notice of notices) {
    const line = inert(sentenceOf(notice)).slice(0, LINE_LENGTH_MAX)
    bytes += Buffer.byteLength(line) + 1
    if (bytes > LINES_BYTES_MAX && lines.length > 1) break
    lines.push(line)
  }
  const counts = [...byKindAndStatus(notices.slice(lines.length - 1))].map(
    ([what, { length }]) => `${length} ${what}`,
  )
  if (counts.length > 0) lines.push(`And ${counts.join(', ')}. Run: ternmq broker alerts`)
  return lines.join('\n')
}

/** Distance from a character of ASCII to its full-width form. */
const TO_FULL_WIDTH = 0xfee0

/** Replaces the characters of mentions, links and tags by their full-width forms, which no chat interprets. */
function inert(text: string): string {
  return terminalText(text).replace(/[<>&@`]|(?<=\])\(/g, (character) =>
    String.fromCharCode(character.charCodeAt(0) + TO_FULL_WIDTH),
  )
}
