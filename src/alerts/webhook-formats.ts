import { terminalText } from '../base/written/terminal-text.ts'
import type { AlertSettings } from './alert-settings.ts'
import { type AlertNotice, byKindAndStatus, formatNotice } from './notice.ts'

/** The request format that one kind of webhook receiver expects, such as Slack. */
export interface WebhookFormat {
  /** The maximum number of notices in one request. */
  readonly batchMax: number
  readonly body: (notices: readonly AlertNotice[]) => object
  /** The response field that is nonzero after a failure, for services that return HTTP 200 even then. */
  readonly errorField?: string
}

type FormatName = Exclude<AlertSettings['alertFormat'], 'auto'>

/** Maximum alert notices per chat message. Chat services limit the rate, so a burst is summarized in one message. */
const CHAT_BATCH_MAX = 1000

/** Maximum bytes of alert lines in a chat message. WeCom accepts 2,048 in total, and the summary needs the rest. */
const LINES_BYTES_MAX = 1400
const LINE_LENGTH_MAX = 450

const textBotFormat: WebhookFormat = {
  batchMax: CHAT_BATCH_MAX,
  body: (notices) => ({ msgtype: 'text', text: { content: chatTextOf(notices) } }),
  errorField: 'errcode',
}

const formats: Readonly<Record<FormatName, WebhookFormat>> = {
  json: { batchMax: 100, body: (alerts) => ({ text: codeBlockOf(alerts), alerts }) },
  slack: { batchMax: CHAT_BATCH_MAX, body: (notices) => ({ text: codeBlockOf(notices) }) },
  dingtalk: textBotFormat,
  wecom: textBotFormat,
  feishu: {
    batchMax: CHAT_BATCH_MAX,
    body: (notices) => ({ msg_type: 'text', content: { text: chatTextOf(notices) } }),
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

/** Wraps the text in a code block, so that `_` and `|` in names are not read as Markdown. */
function codeBlockOf(notices: readonly AlertNotice[]): string {
  return `\`\`\`\n${chatTextOf(notices)}\n\`\`\``
}

/** Formats notices as chat text. It begins with "TernMQ", which DingTalk and Feishu bots can require as a keyword. */
function chatTextOf(notices: readonly AlertNotice[]): string {
  const lines = [escapeChatMarkup(`TernMQ ${notices[0]?.cluster}/${notices[0]?.broker}`)]
  let bytes = Buffer.byteLength(lines.join())
  for (const notice of notices) {
    const line = escapeChatMarkup(formatNotice(notice)).slice(0, LINE_LENGTH_MAX)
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

/** The code point offset from an ASCII character to its full-width form. */
const TO_FULL_WIDTH = 0xfee0

/** Replaces the characters of mentions, links and tags with full-width forms, which chat services do not interpret. */
function escapeChatMarkup(text: string): string {
  return terminalText(text).replace(/[<>&@`]|(?<=\])\(/g, (character) =>
    String.fromCharCode(character.charCodeAt(0) + TO_FULL_WIDTH),
  )
}
