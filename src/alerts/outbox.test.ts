import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import type { Logger } from '../base/host.ts'
import type { HttpPost, PostResponse } from '../base/http-client.ts'
import { AlertTable } from '../broker/tables/alerts/alert-table.ts'
import type { Alert } from '../protocol/body/alerts.ts'
import { logNotices } from './alert-log.ts'
import type { AlertSettings } from './alert-settings.ts'
import { type AlertNotice, firingNoticeOf } from './notice.ts'
import { Outbox } from './outbox.ts'
import { Webhook } from './webhook.ts'
import { formatOf } from './webhook-formats.ts'

const origin = { cluster: 'shop', broker: 'broker-a' }
const url = new URL('https://chat.invalid/hook/s3cret')
const OK: PostResponse = { status: 200, text: '' }

function alertOf(subject: string, more: Partial<Alert> = {}): Alert {
  const texts = { finding: `Group ${subject} is late.`, command: 'ternmq doctor' }
  return { kind: 'backlog', subject, severity: 'warning', ...texts, sinceMs: 0, isSent: false, ...more }
}

function logInto(lines: string[]): Logger {
  const put = (fields: object, text: string): void => void lines.push(`${text} ${JSON.stringify(fields)}`)
  return { debug: put, info: put, warn: put, error: put }
}

/** An outbox with a receiver in virtual time. */
class Delivery {
  readonly clock = new VirtualClock(0)
  readonly table = new AlertTable('shared')
  readonly log: string[] = []
  readonly attemptsMs: number[] = []
  /** The accepted requests, each as `subject status` of its notices. */
  readonly accepted: string[][] = []
  response: PostResponse | Error | 'none' = OK
  isCommitted = true
  readonly webhook: Webhook
  readonly outbox: Outbox

  constructor(format: AlertSettings['alertFormat'] = 'json') {
    const { clock } = this
    this.webhook = new Webhook({ clock, url, format: formatOf(format, url), post: this.#post })
    this.outbox = new Outbox({
      ...{ clock, log: logInto(this.log), origin, webhook: this.webhook },
      tables: () => [this.table],
      isCommitted: () => this.isCommitted,
    })
  }

  async add(alerts: readonly Alert[], thenMs = 0): Promise<void> {
    for (const alert of alerts) this.table.add(alert)
    this.outbox.startDelivery()
    await this.clock.advance(thenMs)
    await this.clock.settle()
  }

  readonly #post: HttpPost = async (_, json, signal) => {
    const { response } = this
    this.attemptsMs.push(this.clock.nowMs())
    if (response === 'none')
      return new Promise((_resolve, reject) => signal.addEventListener('abort', reject))
    if (response instanceof Error) throw response
    const { alerts = [] }: { alerts?: AlertNotice[] } = JSON.parse(json)
    if (response === OK) this.accepted.push(alerts.map(({ status, subject }) => `${subject} ${status}`))
    return response
  }
}

const ended = { end: 'solved', endedMs: 1 } as const
const groups = (count: number, name = 'g'): string[] =>
  Array.from({ length: count }, (_, index) => name + index)

describe('Outbox', () => {
  it('retries with growing pauses, and keeps the order', async () => {
    const delivery = new Delivery()
    delivery.response = { status: 503, text: url.href }
    await delivery.add([alertOf('a', ended)])
    await delivery.add([alertOf('a'), alertOf('b')], 1_200_000)
    const pauses = delivery.attemptsMs
      .slice(1)
      .map((ms, index) => (ms - (delivery.attemptsMs[index] ?? 0)) / 1000)
    assert.deepEqual(pauses, [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300])
    assert.deepEqual([delivery.outbox.count, delivery.webhook.failedCount], [4, 12])
    delivery.response = OK
    await delivery.add([], 1_200_000)
    assert.deepEqual(delivery.accepted, [['a firing', 'a resolved', 'a firing', 'b firing']])
    assert.deepEqual([delivery.outbox.count, delivery.table.all.size, delivery.clock.timerCount], [0, 2, 0])
    assert.deepEqual(delivery.log, [
      'could not deliver alerts to the webhook; retrying {"failure":"HTTP status 503"}',
      'the webhook accepts alerts again {"failures":12}',
    ])
  })

  it('sends a storm in batches, also if one ends between a start and its end', async () => {
    const delivery = new Delivery()
    await delivery.add([alertOf('first'), ...groups(250).map((group) => alertOf(group, ended))])
    assert.deepEqual(
      delivery.accepted.map(({ length }) => length),
      [100, 100, 100, 100, 100, 1],
    )
    const wanted = groups(250).flatMap((group) => [`${group} firing`, `${group} resolved`])
    assert.deepEqual(delivery.accepted.flat(), ['first firing', ...wanted])
  })

  it('drops only alerts that have ended unseen, if too many wait', async () => {
    const delivery = new Delivery()
    delivery.response = new Error('down')
    const unseen = groups(1200).map((group) => alertOf(group, ended))
    await delivery.add([alertOf('open'), alertOf('seen', { ...ended, isSent: true }), ...unseen])
    assert.deepEqual([delivery.outbox.droppedCount, delivery.table.all.size], [200, 1002])
    delivery.response = OK
    await delivery.add([], 1000)
    assert.deepEqual(delivery.accepted.flat().slice(0, 3), ['open firing', 'seen resolved', 'g200 firing'])
  })

  it('sends nothing that a Raft group has not committed', async () => {
    const delivery = new Delivery()
    delivery.isCommitted = false
    await delivery.add([alertOf('a')], 60_000)
    assert.deepEqual(delivery.attemptsMs, [])
    delivery.isCommitted = true
    await delivery.add([])
    assert.deepEqual(delivery.accepted, [['a firing']])
  })

  it('gives up a request after 10 s, and after half a second at a stop', async () => {
    const delivery = new Delivery()
    delivery.response = 'none'
    await delivery.add([alertOf('a')], 12_000)
    assert.deepEqual(
      [delivery.attemptsMs, delivery.webhook.failure],
      [[0, 11_000], 'no response within 10 s'],
    )
    await delivery.clock.advanceUntilSettled(delivery.outbox.stop(), 500)
    assert.deepEqual([delivery.outbox.count, delivery.clock.timerCount], [1, 0])
  })

  it('waits as long as Retry-After says, up to an hour', async () => {
    const cases = { 120: 120_000, 'Thu, 01 Jan 1970 00:01:00 GMT': 60_000, 99999: 3_600_000, soon: 1000 }
    for (const [retryAfter, pauseMs] of Object.entries(cases)) {
      const delivery = new Delivery()
      delivery.response = { status: 429, text: '', retryAfter }
      await delivery.add([alertOf('a')])
      await delivery.add([alertOf('b')], pauseMs)
      assert.deepEqual(delivery.attemptsMs, [0, pauseMs])
    }
  })

  it('tells failures without the URL, also those that come with status 200', async () => {
    const lookup = Object.assign(new Error(`getaddrinfo ENOTFOUND ${url.host}`), { code: 'ENOTFOUND' })
    const cases = [
      ['json', lookup, 'the request failed with ENOTFOUND'],
      ['json', { status: 200, text: '{"code":200}' }, undefined],
      [
        'dingtalk',
        { status: 200, text: '{"errcode":310000,"errmsg":"s3cret"}' },
        'the response has errcode 310000',
      ],
      [
        'dingtalk',
        { status: 200, text: '<html>' },
        'the response has no errcode: check the URL and alertFormat',
      ],
      ['wecom', { status: 200, text: '{"errcode":0,"errmsg":"ok"}' }, undefined],
      ['feishu', { status: 200, text: '{"code": 19024}' }, 'the response has code 19024'],
    ] as const
    for (const [format, response, failure] of cases) {
      const delivery = new Delivery(format)
      delivery.response = response
      assert.equal(await delivery.webhook.send([firingNoticeOf(alertOf('a'), origin)]), failure)
    }
  })
})

describe('the texts of alerts', () => {
  const notices = (subjects: readonly string[]): AlertNotice[] =>
    subjects.map((each) => firingNoticeOf(alertOf(each), origin))
  const bodyAt = (host: string, list: readonly AlertNotice[]): object =>
    formatOf('auto', new URL(`https://${host}/x`)).body(list)

  it('have the form of the service in the URL', () => {
    const [list, text] = [
      notices(['a']),
      'TernMQ shop/broker-a\nWARNING backlog: Group a is late. Run: ternmq doctor',
    ]
    const block = `\`\`\`\n${text}\n\`\`\``
    assert.deepEqual(bodyAt('chat.invalid', list), { text: block, alerts: list })
    assert.deepEqual(bodyAt('hooks.slack.com', list), { text: block })
    for (const host of ['oapi.dingtalk.com', 'qyapi.weixin.qq.com'])
      assert.deepEqual(bodyAt(host, list), { msgtype: 'text', text: { content: text } })
    assert.deepEqual(bodyAt('open.feishu.cn', list), { msg_type: 'text', content: { text } })
  })

  it('have no mentions, links or new lines from a name', () => {
    const list = notices(['<!channel> @all <at user_id="all">```\n[x](y) &lt;'])
    const text: string = Reflect.get(bodyAt('hooks.slack.com', list), 'text')
    const [, , line = '', ...rest] = text.split('\n')
    assert.deepEqual(rest, ['```'])
    assert.match(line, /channel.*all/)
    assert.doesNotMatch(line, /[<>@`&]|\]\(/)
  })

  it('count most of a storm in a chat, and name each subject in the log', () => {
    const [storm, lines] = [notices(groups(500, 'a-group-with-a-long-name-')), [] as string[]]
    const { content }: { content: string } = Reflect.get(bodyAt('qyapi.weixin.qq.com', storm), 'text')
    assert.ok(Buffer.byteLength(content) <= 2048)
    const [, counted] = /\nAnd (\d+) backlog firing\. Run: ternmq broker alerts$/.exec(content) ?? []
    assert.equal(content.split('\nWARNING').length - 1 + Number(counted), 500)
    logNotices(logInto(lines), storm)
    assert.equal(lines.length, 25)
    assert.equal(new Set(lines.join().match(/a-group-with-a-long-name-\d+/g)).size, 500)
  })
})
