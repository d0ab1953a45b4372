import assert from 'node:assert/strict'
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto'
import { describe, it, type TestContext } from 'node:test'
import type { Principal } from '../../../../auth/principal.ts'
import { keyOfSalted } from '../../../../auth/scram-keys.ts'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { upsertionOf } from '../../test-kit/test-admin.ts'
import { requestFrame, type TestKafkaClient } from '../../test-kit/test-client.ts'
import { fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ApiVersions } from '../api-versions.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { ListOffsets, SpecialTimestamp } from '../fetch/list-offsets-api.ts'
import { SaslAuthenticate, SaslHandshake } from './sasl-api.ts'
import { LOGIN_MS_MAX, LOGIN_REQUEST_BYTES_MAX } from './sasl-session.ts'

const WRONG = 'Authentication failed: the user name or the password is wrong'

function user(name: string, secret: string, ...rights: string[]): Principal {
  return {
    ...{ name, secret, isSuper: false },
    mayDo: ({ anyOf, resource }) =>
      anyOf.some((action) => rights.includes(`${action} ${resource.type}:${resource.name}`)),
    verdict: () => assert.fail('only for people'),
    refusal: () => (rights.includes('disabled') ? `User:${name} is disabled` : undefined),
  }
}

const reader = (secret = 'sécret'): Principal => user('billing', secret, 'Sub Topic:orders')

/** A gateway with users. `reasons` has those of the log. */
class Secured {
  readonly users = new Map(
    [reader(), user('a,b=c', 'pw', 'Get Topic:orders'), user('old', 'pw', 'disabled')].map((each) => [
      each.name,
      each,
    ]),
  )
  readonly reasons: string[] = []
  #kafka: TestKafka | undefined

  static async open(t: TestContext): Promise<Secured> {
    const secured = new Secured()
    const host = testHost()
    const warn = ({ error, reason }: { reason?: string; error?: string }): void => {
      secured.reasons.push(`${reason ?? error}`)
    }
    secured.#kafka = await TestKafka.open(t, {
      host: { ...host, log: { ...host.log, warn } },
      authority: { principal: (name) => secured.users.get(name) },
    })
    secured.kafka.test.topic('orders')
    secured.kafka.client.close()
    return secured
  }

  get kafka(): TestKafka {
    return this.#kafka as TestKafka
  }

  /** The log has one line per second. */
  async connect(mechanism?: string): Promise<TestKafkaClient> {
    await this.kafka.test.clock.advance(1000)
    const client = await this.kafka.connect()
    if (mechanism)
      assert.equal((await this.kafka.settled(client.ask(SaslHandshake, { mechanism }))).errorCode, 0)
    return client
  }

  /** @returns the reply, or the text of the error */
  async say(client: TestKafkaClient, text: string): Promise<string> {
    const count = this.reasons.length
    let isAnswered = false
    const asked = client.ask(SaslAuthenticate, { authBytes: Buffer.from(text) }).finally(() => {
      isAnswered = true
    })
    // in small steps, so that the time limit does not pass while another thread derives a key
    while (!isAnswered && this.reasons.length === count) await this.kafka.test.clock.advance(0.01)
    const { authBytes, errorCode, errorMessage } = await this.kafka.settled(asked)
    assert.equal(errorCode, errorMessage === null ? 0 : ErrorCode.SASL_AUTHENTICATION_FAILED)
    return errorMessage ?? authBytes.toString()
  }

  async plain(name = 'billing', password = 'sécret'): Promise<{ client: TestKafkaClient; result: string }> {
    const client = await this.connect('PLAIN')
    return { client, result: await this.say(client, `\0${name}\0${password}`) }
  }

  /** @returns `result`: empty if both sides have accepted the other's proof */
  async scram(bits: number, name: string, password: string, changeNonce = (nonce: string): string => nonce) {
    const hash = `sha${bits}`
    const hmac = (key: Buffer, text: string): Buffer => createHmac(hash, key).update(text).digest()
    const client = await this.connect(`SCRAM-SHA-${bits}`)
    const challenge = await this.say(client, `n,,n=${name},r=abc`)
    const [, nonce = '', salt = ''] =
      /^r=(abc\w{36}),s=([\w+/]{32}),i=4096$/.exec(challenge) ?? assert.fail(challenge)
    const salted = pbkdf2Sync(password, Buffer.from(salt, 'base64'), 4096, bits / 8, hash)
    const final = `c=biws,r=${changeNonce(nonce)}`
    const signed = `n=${name},r=abc,${challenge},${final}`
    const clientKey = hmac(salted, 'Client Key')
    const signature = hmac(createHash(hash).update(clientKey).digest(), signed)
    const proof = Buffer.from(clientKey.map((byte, at) => byte ^ (signature[at] ?? 0)))
    const reply = await this.say(client, `${final},p=${proof.toString('base64')}`)
    const expected = `v=${hmac(hmac(salted, 'Server Key'), signed).toString('base64')}`
    return { client, nonce, salt, result: reply === expected ? '' : reply }
  }

  /** @returns the error code of a fetch */
  fetch(client: TestKafkaClient, maxWaitMs = 0): Promise<number | 'closed' | undefined> {
    return client.ask(Fetch, fetchOf('orders', [0], { maxWaitMs })).then(
      (response) => partitionsOf(response)[0]?.errorCode,
      () => 'closed',
    )
  }
}

describe('SASL', () => {
  it('admits a user with only a hash by PLAIN, and by the mechanism of that hash', async (t) => {
    const secured = await Secured.open(t)
    const { iterations, salt, saltedPassword } = upsertionOf('eve', 'pw', 512)
    const hashes = { sha512: { iterations, salt, ...keyOfSalted('sha512', saltedPassword) } }
    secured.users.set('eve', { ...user('eve', 'unknown to clients'), hashes })
    const logins = [
      await secured.plain('eve', 'pw'),
      await secured.scram(512, 'eve', 'pw'),
      await secured.plain('eve', 'guess'),
      await secured.scram(512, 'eve', ''),
      await secured.scram(256, 'eve', 'pw'),
    ]
    assert.deepEqual(
      logins.map(({ result }) => result),
      ['', '', WRONG, WRONG, WRONG],
    )
  })

  it('PLAIN admits a user with its password, and tells others nothing about the users', async (t) => {
    const secured = await Secured.open(t)
    const { kafka } = secured
    const { client, result } = await secured.plain()
    assert.deepEqual([result, await kafka.settled(secured.fetch(client))], ['', 0])
    for (const [name, password, expected] of [
      ['billing', 'guess', WRONG],
      ['stranger', 'guess', WRONG],
      ['old', 'guess', WRONG],
      ['old', 'pw', 'Authentication failed: User:old is disabled'],
      ['stranger', '', 'Authentication failed: the message of PLAIN must have a user name and a password'],
    ] as const) {
      const refused = await secured.plain(name, password)
      assert.equal(refused.result, expected)
      assert.equal(`Authentication failed: ${secured.reasons.at(-1)}`, expected)
      await kafka.until(() => refused.client.isClosed)
    }
    assert.match(await secured.say(await secured.connect('PLAIN'), 'root\0billing\0sécret'), /cannot act as/)
  })

  for (const bits of [256, 512])
    it(`SCRAM-SHA-${bits} lets both sides prove the password, and has a salt for any name`, async (t) => {
      const secured = await Secured.open(t)
      const first = await secured.scram(bits, 'billing', 'sécret')
      assert.deepEqual([first.result, await secured.kafka.settled(secured.fetch(first.client))], ['', 0])
      const wrong = await secured.scram(bits, 'billing', 'guess')
      assert.deepEqual([wrong.result, wrong.salt], [WRONG, first.salt])
      const [one, other] = [
        await secured.scram(bits, 'stranger', ''),
        await secured.scram(bits, 'stranger', 'x'),
      ]
      assert.deepEqual([one.result, other.result, one.salt], [WRONG, WRONG, other.salt])
      assert.notEqual(one.salt, first.salt)
      assert.equal((await secured.scram(bits, 'a=2Cb=3Dc', 'pw', (nonce) => `abc${nonce}`)).result, '')
      const repeated = await secured.scram(bits, 'billing', 'sécret', () => first.nonce)
      assert.match(repeated.result, /does not belong to this login/)
      secured.users.set('billing', reader('new'))
      assert.equal((await secured.scram(bits, 'billing', 'sécret')).result, WRONG)
      assert.equal((await secured.scram(bits, 'billing', 'new')).result, '')
      const bound = await secured.say(
        await secured.connect(`SCRAM-SHA-${bits}`),
        'p=tls-unique,,n=billing,r=abc',
      )
      assert.match(bound, /channel binding/)
    })

  it('takes messages without a header after version 0 of the handshake', async (t) => {
    const secured = await Secured.open(t)
    const { kafka } = secured
    secured.users.set('a', user('a', 'b'))
    const talk = async (password: string): Promise<string> => {
      const connection = await kafka.settled(
        kafka.test.host.net.connect({ host: '10.0.0.1', port: 9092 }, 1000),
      )
      let [input, isClosed] = [Buffer.alloc(0), false]
      connection.start({
        data: (chunk) => {
          input = Buffer.concat([input, chunk])
        },
        drained: () => undefined,
        closed: () => {
          isClosed = true
        },
      })
      connection.write(requestFrame(SaslHandshake, { mechanism: 'PLAIN' }, { version: 0 }))
      await kafka.until(() => input.length > 0)
      input = Buffer.alloc(0)
      connection.write(Buffer.from(`\0\0\0\x04\0a\0${password}`))
      await kafka.until(() => input.length > 0 || isClosed)
      connection.write(requestFrame(Fetch, {}, { correlationId: 7 }))
      await kafka.until(() => input.length > 4 || isClosed)
      return isClosed ? 'closed' : `${input.readInt32BE(0)} ${input.readInt32BE(8)}`
    }
    assert.deepEqual([await talk('b'), await talk('c')], ['0 7', 'closed'])
  })

  it('refuses unknown mechanisms, and calls in the wrong order', async (t) => {
    const secured = await Secured.open(t)
    const { kafka } = secured
    assert.deepEqual(
      await kafka.settled((await secured.connect()).ask(SaslHandshake, { mechanism: 'GSSAPI' })),
      {
        errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM,
        mechanisms: ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'],
      },
    )
    const early = await kafka.settled((await secured.connect()).ask(SaslAuthenticate, {}))
    const { client } = await secured.plain()
    const again = await kafka.settled(client.ask(SaslHandshake, { mechanism: 'PLAIN' }))
    assert.deepEqual(
      [early.errorCode, again.errorCode],
      [ErrorCode.ILLEGAL_SASL_STATE, ErrorCode.ILLEGAL_SASL_STATE],
    )
    await kafka.until(() => kafka.gateway.connectionCount === 0)
    assert.equal(await kafka.settled(secured.fetch(await secured.connect('PLAIN'))), 'closed')
    assert.match(`${secured.reasons.at(-1)}`, /has not logged in/)
  })

  it('limits the time and the size of requests until the login', async (t) => {
    const secured = await Secured.open(t)
    const { kafka } = secured
    const large = { softwareName: 'x'.repeat(LOGIN_REQUEST_BYTES_MAX) }
    await assert.rejects(kafka.settled((await secured.connect()).ask(ApiVersions, large)))
    assert.match(`${secured.reasons.at(-1)}`, /before its login/)
    const [{ client }, slow] = [await secured.plain(), await secured.connect('PLAIN')]
    await kafka.test.clock.advance(LOGIN_MS_MAX + 100)
    assert.deepEqual(
      [slow.isClosed, secured.reasons.at(-1)],
      [true, 'the client has not logged in within 10 s'],
    )
    assert.equal((await kafka.settled(client.ask(ApiVersions, large))).errorCode, 0)
  })

  it('applies a change of the user to open connections, and to fetches that wait', async (t) => {
    const secured = await Secured.open(t)
    const { kafka, users } = secured
    for (const [changed, reason] of [
      [undefined, 'User:billing was deleted'],
      [reader('new'), 'the password of User:billing was changed'],
      [user('billing', 'sécret', 'disabled', 'Sub Topic:orders'), 'User:billing is disabled'],
    ] as const) {
      users.set('billing', reader())
      const { client } = await secured.plain()
      const waiting = secured.fetch(client, 500)
      await kafka.test.clock.advance(100)
      if (changed) users.set('billing', changed)
      else users.delete('billing')
      assert.equal(await kafka.settled(waiting), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      assert.deepEqual(
        [await kafka.settled(secured.fetch(client)), secured.reasons.at(-1)],
        ['closed', reason],
      )
    }
    users.set('billing', user('billing', 'sécret'))
    const { client } = await secured.plain()
    assert.equal(await kafka.settled(secured.fetch(client)), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    users.set('billing', reader())
    assert.equal(await kafka.settled(secured.fetch(client)), 0)
  })

  it('gives offsets for Get, but records only for Sub, and does not show which topics exist', async (t) => {
    const secured = await Secured.open(t)
    const { client } = await secured.plain('a,b=c', 'pw')
    const topics = ['orders', 'missing'].map((topic) => ({
      topic,
      partitions: [{ timestamp: SpecialTimestamp.LATEST }],
    }))
    const listed = await secured.kafka.settled(client.ask(ListOffsets, { topics }))
    assert.deepEqual(
      listed.topics.map(({ partitions }) => partitions[0]?.errorCode),
      [0, ErrorCode.TOPIC_AUTHORIZATION_FAILED],
    )
    assert.equal(await secured.kafka.settled(secured.fetch(client)), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  })

  it('logs the action that a user lacks', async (t) => {
    const secured = await Secured.open(t)
    const { client } = await secured.plain('a,b=c', 'pw')
    await secured.kafka.settled(secured.fetch(client))
    assert.match(`${secured.reasons.at(-1)}`, /no permission to access Topic:orders from \S+: it needs Sub$/)
  })

  it('tells a client what to change if the broker has no users', async (t) => {
    const kafka = await TestKafka.open(t)
    await kafka.ask(SaslHandshake, { mechanism: 'SCRAM-SHA-256' })
    const { errorCode, errorMessage } = await kafka.ask(SaslAuthenticate, {
      authBytes: Buffer.from('n,,n=a,r=b'),
    })
    assert.equal(errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
    assert.match(`${errorMessage}`, /has no users\. Turn SASL off/)
  })
})
