// Draws the operations of a seed. They are plain data, and do not depend on a broker's responses.
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { draw } from '#ternmq/test/simulation/draw.ts'

export const QUEUES = ['q0', 'q1', 'q2']
const EXCHANGES = ['x0', 'x1', 'x2']
const KEYS = ['a', 'b', 'a.b', 'a.b.c', '']
const PATTERNS = [...KEYS, '#', '*', 'a.*', 'a.#', '#.b.#']
const HEADERS = [{}, { h: 1 }, { h: 2 }, { h: 1, i: 'a' }]

/** Its dead letters stay, and count towards its limit. Above a limit of 0, RabbitMQ would refuse until it is at 80 % again. */
const HOLDER = {
  ...{ 'x-queue-type': 'quorum', 'x-max-length': 0, 'x-overflow': 'reject-publish', 'x-delivery-limit': 1 },
  ...{ 'x-dead-letter-exchange': 'missing', 'x-dead-letter-strategy': 'at-least-once' },
}

const WEIGHTS = {
  ...{ declareQueue: 8, deleteQueue: 1, purge: 2, declareExchange: 5, deleteExchange: 1, bind: 9, unbind: 3 },
  ...{ publish: 55, endPublishing: 5, get: 14, consume: 6, cancel: 4, settle: 24, settleUnknown: 1 },
  ...{ recover: 2, selectTx: 1, endTx: 5, closeChannel: 3, breakConnection: 3, setPolicy: 6 },
}

/** @returns objects with `act`, the name of a method of `Session`, and its arguments */
export function operationsOf(seed, count) {
  const random = new SeededRandom(seed)
  // Some features are not combined: see "The differential test" in ../README.md.
  const maker = new Maker(random, {
    hasQuorum: seed % 3 === 0,
    hasExpiry: seed % 3 === 1,
    hasHolder: seed % 6 === 0,
  })
  const operation = (act, name) => ({ act, ...(maker[act]?.(name) ?? maker.onQueue()) })
  return [
    ...QUEUES.map((queue) => operation('declareQueue', queue)),
    ...EXCHANGES.map((exchange) => operation('declareExchange', exchange)),
    ...Array.from({ length: count }, (_, at) => operation(at < 5 ? 'bind' : draw(random, WEIGHTS))),
  ]
}

class Maker {
  #random
  #hasQuorum
  #hasExpiry
  #hasHolder
  /** The first declaration of each name since its deletion. Later ones repeat it, or change one value. */
  #declared = new Map()
  #bindings = []
  #messageCount = 0

  constructor(random, { hasQuorum, hasExpiry, hasHolder }) {
    this.#random = random
    this.#hasQuorum = hasQuorum
    this.#hasExpiry = hasExpiry
    this.#hasHolder = hasHolder
  }

  onQueue() {
    return { queue: this.#oneOf(QUEUES) }
  }

  declareQueue(queue = this.#oneOf(QUEUES)) {
    if (this.#hasHolder && queue === 'q2') return { queue, args: HOLDER }
    const isQuorum = this.#hasQuorum && queue !== 'q0'
    const args = this.#declaration(queue, {
      'x-queue-type': isQuorum ? 'quorum' : this.#maybe(3, ['classic']),
      'x-max-length': this.#maybe(3, [1, 3, 6]),
      'x-max-length-bytes': this.#maybe(5, [12, 30]),
      'x-overflow': this.#maybe(
        2,
        isQuorum ? ['drop-head'] : ['drop-head', 'reject-publish', 'reject-publish-dlx'],
      ),
      'x-message-ttl': this.#maybe(5, isQuorum ? [3_600_000] : [0, 3_600_000]),
      ...(isQuorum
        ? { 'x-delivery-limit': this.#maybe(2, [0, 1, 2, -1, -1]) }
        : { 'x-max-priority': this.#maybe(3, [2, 9]) }),
      ...(this.#hasExpiry && {
        'x-max-priority': undefined,
        'x-overflow': this.#oneOf(['reject-publish', 'reject-publish-dlx']),
      }),
      'x-unknown': this.#maybe(4, [1, 2]),
    })
    return {
      queue,
      args: { ...args, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': `${queue}.dead` },
    }
  }

  /** An empty definition deletes the policy. */
  setPolicy() {
    const definition = {
      'max-length': this.#maybe(3, [2, 5]),
      'message-ttl': this.#maybe(2, this.#hasExpiry ? [0, 0, 3_600_000] : [3_600_000]),
      'delivery-limit': this.#hasQuorum ? this.#maybe(2, [1, 3, -1]) : undefined,
    }
    return { ...this.onQueue(), definition: JSON.parse(JSON.stringify(definition)) }
  }

  deleteQueue() {
    const { queue } = this.onQueue()
    const condition = this.#hasQuorum ? undefined : this.#maybe(2, [{ ifEmpty: true }, { ifUnused: true }])
    if (!condition) this.#declared.delete(queue)
    return { queue, ...condition }
  }

  declareExchange(exchange = this.#oneOf(EXCHANGES)) {
    const options = this.#declaration(exchange, {
      type: this.#oneOf(['direct', 'fanout', 'topic', 'topic', 'headers']),
      autoDelete: this.#maybe(5, [true]),
      internal: this.#maybe(10, [true]),
      alternateExchange: this.#maybe(4, EXCHANGES),
    })
    return { exchange, ...options }
  }

  deleteExchange() {
    const [exchange, ifUnused] = [this.#oneOf(EXCHANGES), this.#maybe(2, [true])]
    if (!ifUnused) this.#declared.delete(exchange)
    return { exchange, ifUnused }
  }

  bind() {
    this.#bindings.push({
      source: this.#oneOf(EXCHANGES),
      target: this.#maybe(4, EXCHANGES) ?? this.#oneOf(QUEUES),
      key: this.#oneOf(PATTERNS),
      args: { ...this.#oneOf(HEADERS), 'x-match': this.#maybe(2, ['all', 'any']) },
    })
    return this.#bindings.at(-1)
  }

  unbind() {
    return this.#oneOf(this.#bindings)
  }

  publish() {
    const exchange = this.#maybe(2, EXCHANGES) ?? ''
    const keys = exchange === '' ? QUEUES : KEYS
    return {
      ...{ exchange, key: this.#oneOf(keys), body: `m${++this.#messageCount}` },
      ...{ CC: this.#maybe(6, keys), BCC: this.#maybe(10, keys), headers: this.#maybe(2, HEADERS) },
      ...{
        mandatory: this.#maybe(3, [true]),
        persistent: this.#maybe(2, [true]),
        // a full quorum queue of RabbitMQ still takes the rest of a commit
        inTx: this.#hasHolder ? undefined : this.#maybe(7, [true]),
      },
      priority: this.#maybe(2, [0, 1, 2, 4]),
      expiration: this.#maybe(8, this.#hasExpiry ? [0] : [3_600_000]),
    }
  }

  endPublishing() {
    return { end: this.#oneOf(['commit', 'commit', 'rollback']) }
  }

  endTx() {
    return { ...this.onQueue(), ...this.endPublishing() }
  }

  get() {
    return { ...this.onQueue(), noAck: this.#maybe(4, [true]) }
  }

  consume() {
    return { ...this.get(), prefetch: this.#oneOf([0, 1, 1, 2, 3]) }
  }

  settle() {
    return {
      ...{
        ...this.onQueue(),
        how: this.#oneOf(['ack', 'nack', 'reject']),
        pick: randomBelow(this.#random, 12),
      },
      ...{ multiple: this.#oneOf([true, false, false]), requeue: this.#oneOf([true, false]) },
    }
  }

  #declaration(name, drawn) {
    if (!this.#declared.has(name)) this.#declared.set(name, drawn)
    const changed = this.#oneOf(Object.keys(drawn))
    return { ...this.#declared.get(name), [changed]: drawn[changed] }
  }

  #oneOf(items) {
    return items[randomBelow(this.#random, items.length)]
  }

  /** One of the items in one of `odds` cases, otherwise undefined. */
  #maybe(odds, items) {
    return randomBelow(this.#random, odds) === 0 ? this.#oneOf(items) : undefined
  }
}
