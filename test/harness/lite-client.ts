import type { Client } from '#ternmq/client/index.ts'
import { RequestCode, type RequestCodeName } from '#ternmq/protocol/frame/request-code.ts'
import { decodeMessages } from '#ternmq/protocol/message/message-codec.ts'
import { LITE_TOPIC_PROPERTY } from '#ternmq/protocol/model/lite-names.ts'
import type { TestCli } from './test-cli.ts'

const NAMES = { clientId: 'one', consumerGroup: 'agents', topic: 'chats', queueId: 0 } as const

/** Creates the parent `chats` and the group `agents`. @param more attributes of the group, each after a comma */
export async function declareLite(cli: TestCli, more = ''): Promise<void> {
  await cli.json('topic', 'create', 'chats', '--attributes', '+message.type=LITE')
  await cli.json('group', 'create', 'agents', '--attributes', `+lite.bind.topic=chats${more}`)
}

/** Consumes lite topics with the requests of RocketMQ's proxy. */
export class LiteClient {
  readonly #client: Client
  readonly #address: string

  constructor(client: Client, address: string) {
    this.#client = client
    this.#address = address
  }

  ask(
    name: RequestCodeName,
    fields: Readonly<Record<string, string | number>>,
    json?: object,
  ): ReturnType<Client['admin']['ask']> {
    const extFields = Object.fromEntries(
      Object.entries({ ...NAMES, ...fields }).map(([key, value]) => [key, String(value)]),
    )
    const body = Buffer.from(JSON.stringify(json) ?? '')
    return this.#client.admin.ask(this.#address, { code: RequestCode[name], extFields, body })
  }

  subscribe(...liteTopicSet: string[]): Promise<void> {
    return this.change({ action: 'PARTIAL_ADD', liteTopicSet })
  }

  async change(...changes: object[]): Promise<void> {
    const subscriptionSet = changes.map((change) => ({ ...NAMES, group: NAMES.consumerGroup, ...change }))
    await this.ask('LITE_SUBSCRIPTION_CTL', {}, { subscriptionSet })
  }

  /** Pops once, and acknowledges. @returns the bodies, of which there must be some */
  async consume(maxMsgNum = 32): Promise<string[]> {
    const { body, extFields } = await this.ask('POP_LITE_MESSAGE', {
      maxMsgNum,
      invisibleTime: 60_000,
      pollTime: 2000,
    })
    const extraInfo = `0 ${extFields.popTime} ${extFields.invisibleTime} ${extFields.reviveQid}`
    const messages = decodeMessages(body)
    await Promise.all(
      messages.map(({ properties, queueOffset: offset }) =>
        this.ask('ACK_MESSAGE', { extraInfo, offset, liteTopic: properties.get(LITE_TOPIC_PROPERTY) ?? '' }),
      ),
    )
    return messages.map((message) => message.body.toString())
  }
}
