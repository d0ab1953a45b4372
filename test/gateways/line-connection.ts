import type { AccessControl } from '#ternmq/access/access-control.ts'
import { AccessDenied, Caller } from '#ternmq/access/caller.ts'
import type { Operation } from '#ternmq/access/operation.ts'
import { consumingAccess, topicAccess } from '#ternmq/auth/accesses.ts'
import { matchesWithoutScram, WRONG_CREDENTIALS } from '#ternmq/auth/login.ts'
import { MqError, messageOf } from '#ternmq/base/errors.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import type { ListedClient } from '#ternmq/protocol/model/listed-client.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { PeerConnection } from '#ternmq/transport/peer-connection.ts'
import type { PeerLink } from '#ternmq/transport/peer-link.ts'
import { bindingState } from './binding-state.ts'
import { LineConsumer } from './line-consumer.ts'

export interface LineSettings {
  readonly lineBodyBytesMax: number
}

interface Parts {
  readonly access: AccessControl
  readonly broker: Broker
  readonly settings: LineSettings
}

type Words = readonly string[]

interface Verb extends Operation<Words> {
  /** Whether it changes the topic in its first word, and so gets an audit entry. */
  readonly isAudited?: boolean
  handle(words: Words): void
}

const consuming: Verb['permissions'] = ([group = '', topic = '']) => consumingAccess(topic, group, ['Sub'])

/**
 * A client of the line protocol. Requests and responses are lines. <text> is JSON.
 *
 *     login <user> <password>                   welcome
 *     create <topic>                            created
 *     send <topic> <text>                       sent <queueId> <offset>
 *     receive <group> <topic>                   message <topic> <queueId> <offset> <text>; none after a minute
 *     ack <group> <topic> <queueId> <offset>    acked
 *     bind <group> <topic> <name>               bound
 *     bindings <group> <topic>                  bindings <name>...
 *
 * There is no code for Raft here: the connection that the gateway accepts holds all output until the commit.
 */
export class LineConnection extends PeerConnection {
  readonly #access: AccessControl
  readonly #broker: Broker
  readonly #caller: Caller
  readonly #consumer: LineConsumer
  readonly #settings: LineSettings
  #text = ''
  #sentMs: number | undefined

  readonly #verbs: Readonly<Record<string, Verb>> = {
    login: {
      permissions: 'none',
      handle: ([user = '', password = '']) => {
        const { authority } = this.#access
        const named = authority?.principal(user)
        const principal = matchesWithoutScram(named, { user, password }, false) ? named : undefined
        if (!principal) throw this.#caller.deny(WRONG_CREDENTIALS)
        this.#caller.logIn(principal)
        this.#write('welcome')
      },
    },
    create: {
      permissions: ([topic = '']) => [topicAccess(topic, ['Create'])],
      isAudited: true,
      handle: ([topic = '']) => {
        this.#broker.topics.put(topicConfig(topic, { readQueueNums: 1, writeQueueNums: 1 }))
        this.#write('created')
      },
    },
    send: {
      permissions: ([topic = '']) => [topicAccess(topic, ['Pub'])],
      handle: ([topic = '', ...text]) => this.#send(topic, Buffer.from(String(JSON.parse(text.join(' '))))),
    },
    receive: {
      permissions: consuming,
      handle: ([group = '', topic = '']) => {
        if (this.#caller.quotaWaitMs('pull', [{ group, topic }]) > 0)
          throw new MqError('busy', 'quota exceeded')
        this.#consumer.receive(group, topic)
      },
    },
    bind: {
      permissions: consuming,
      handle: ([group = '', topic = '', name = '']) => {
        this.#broker.feature(bindingState).bindings.set(name, { group, topic })
        this.#write('bound')
      },
    },
    bindings: {
      permissions: consuming,
      handle: ([group, topic]) => {
        const { all } = this.#broker.feature(bindingState).bindings
        const found = [...all].filter(([, each]) => each.group === group && each.topic === topic)
        this.#write('bindings', ...found.map(([name]) => name))
      },
    },
    ack: {
      permissions: consuming,
      handle: ([group = '', topic = '', queueId, offset]) => {
        this.#broker
          .feature(rocketmqModel)
          .members.commit(this.id, group, { topic, queueId: Number(queueId) }, Number(offset) + 1)
        this.#write('acked')
      },
    },
  }

  constructor({ access, broker, settings }: Parts, link: PeerLink) {
    super(link)
    this.#access = access
    this.#broker = broker
    this.#settings = settings
    this.#caller = new Caller(access, { address: this.address, ip: this.remote.host })
    this.#consumer = new LineConsumer(broker, this, this.#caller, (...words) => this.#write(...words))
    this.start()
  }

  /** Its row in `ternmq client list`, once it has sent. A consumer is listed as a member of its group. */
  get producer(): ListedClient | undefined {
    if (this.#sentMs === undefined) return undefined
    return {
      client: `line-${this.id}`,
      kind: 'producer',
      group: '',
      address: this.address,
      language: 'OTHER',
      version: undefined,
      protocol: 'line',
      heartbeatMs: this.#sentMs,
    }
  }

  protected override received(chunk: Buffer): void {
    this.#text += chunk.toString('latin1')
  }

  protected override get partialRequestBytes(): number {
    return this.#text.length
  }

  protected override handleNext(): boolean {
    const end = this.#text.indexOf('\n')
    if (end < 0 && this.#text.length > 65_536) throw new MqError('badFrame', 'the line is too long')
    if (end < 0) return false
    const [name = '', ...words] = Buffer.from(this.#text.slice(0, end), 'latin1')
      .toString()
      .trimEnd()
      .split(' ')
    this.#text = this.#text.slice(end + 1)
    const verb = Object.hasOwn(this.#verbs, name) ? this.#verbs[name] : undefined
    if (verb) this.#handle(name, verb, words)
    else this.#write('error', 'notSupported', `the requests are ${Object.keys(this.#verbs).join(', ')}`)
    return true
  }

  protected override closed(): void {
    this.#consumer.leave()
  }

  #handle(name: string, verb: Verb, words: Words): void {
    let outcome: 'ok' | 'refused' | 'failed' = 'ok'
    try {
      this.#caller.admit(verb, words)
      verb.handle(words)
    } catch (error) {
      outcome = error instanceof AccessDenied ? 'refused' : 'failed'
      this.#write('error', error instanceof MqError ? error.kind : 'badBody', messageOf(error))
    }
    if (!verb.isAudited) return
    const request = `LINE_${name.toUpperCase()}`
    this.#caller.audit({ request, subject: `Topic:${words[0]}`, details: '', outcome }, 'changes')
  }

  #write(...words: (string | number)[]): void {
    this.output.append(Buffer.from(`${words.join(' ')}\n`))
    this.markDirty()
  }

  #send(topic: string, body: Buffer): void {
    if (body.length > this.#settings.lineBodyBytesMax)
      throw new MqError('invalidParameter', 'the text is longer than lineBodyBytesMax')
    this.#sentMs = this.#broker.host.clock.nowMs()
    this.#caller.admitSend({ topic }, 1, body.length)
    const message = { topic, body, peer: this }
    this.#broker.feature(rocketmqModel).sends.send(message, {
      appended: (outcome, _token, queueId, offset) => {
        this.#write(...(outcome === 'notWritable' ? ['error', outcome] : ['sent', queueId, offset]))
        this.onWaitEnd()
      },
    })
    this.onWaitStart()
  }
}
