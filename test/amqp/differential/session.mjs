import amqp from 'amqplib'
import { closeText, tx } from '../amqplib/methods.mjs'
import { avoided, compared } from '../differences.mjs'
import { QUEUES } from './operations.mjs'

const REQUEUING = ['recover', 'closeChannel', 'breakConnection', 'settleUnknown', 'endTx']

/**
 * Applies operations to one virtual host, and records all that a client can see.
 * Brokers promise no order between queues. So each queue has its own connection, and its own queue for dead letters.
 */
export class Session {
  #broker
  #vhost
  /** By queue. The other lanes share the one with the empty name. */
  #connections = new Map()
  /** The definitions of the policies, by their queue. */
  #policies = new Map()
  /** By purpose or queue: `channel`, the `held` delivery tags, their `holders`, `consumerTag`, and in a transaction `settled`. */
  #lanes = new Map()
  /** Facts for `compared`, by the name of each existing queue. */
  #queues = new Map()
  /** Lists of what has happened since the operation began, by source. */
  #events = {}
  #mayHaveExpired = false

  async open(broker, vhost) {
    await broker.api('PUT', `vhosts/${vhost}`, {})
    this.#vhost = vhost
    this.#broker = broker
    const { channel } = await this.#lane('dead')
    for (const queue of QUEUES.map((name) => `${name}.dead`)) {
      await channel.assertQueue(queue)
      const record = (message) => this.#recordDead(queue, { ...shown(message), deliveryTag: undefined })
      await channel.consume(queue, record, { noAck: true, consumerTag: queue })
    }
  }

  close() {
    for (const name of this.#connections.keys()) this.#drop(name)
  }

  async apply({ act, ...operation }) {
    this.#events = {}
    const lane = await this.#lane(laneOf(act, operation))
    try {
      if (operation.requeue || REQUEUING.includes(act)) await this.#beforeRequeue(lane, operation.queue)
      this.#record('result', await this[act](lane, operation))
      // a round trip, since some methods have no response
      if (act !== 'closeChannel' && act !== 'breakConnection') await lane.channel.checkExchange('amq.direct')
    } catch (error) {
      if (!this.#events.closed) throw error
    }
  }

  /** The events of the latest operation so far, and the sizes of all queues. */
  async observe() {
    const { channel } = await this.#lane('dead')
    const queues = await Promise.all(
      [...this.#queues].map(async ([queue, facts]) =>
        compared.status(await channel.checkQueue(queue), facts),
      ),
    )
    return JSON.parse(JSON.stringify({ ...this.#events, queues }).replaceAll(this.#vhost, 'V'))
  }

  async declareQueue({ channel }, { queue, args }) {
    const result = await channel.assertQueue(queue, { arguments: args })
    if (!this.#queues.has(queue)) this.#queues.set(queue, { args })
    return compared.status(result, this.#queues.get(queue))
  }

  async deleteQueue({ channel }, { queue, ...conditions }) {
    const result = await channel.deleteQueue(queue, conditions)
    this.#queues.delete(queue)
    // RabbitMQ would apply pending acks and publishes to a later queue of the same name
    for (const name of [queue, 'tx']) await this.#lanes.get(name)?.channel.close()
    return result
  }

  purge({ channel }, { queue }) {
    return channel.purgeQueue(queue)
  }

  declareExchange({ channel }, { exchange, type, ...options }) {
    return channel.assertExchange(exchange, type, options)
  }

  deleteExchange({ channel }, { exchange, ifUnused }) {
    return channel.deleteExchange(exchange, { ifUnused })
  }

  bind({ channel }, { source, target, key, args }) {
    return channel[QUEUES.includes(target) ? 'bindQueue' : 'bindExchange'](target, source, key, args)
  }

  unbind({ channel }, { source, target, key, args }) {
    return channel[QUEUES.includes(target) ? 'unbindQueue' : 'unbindExchange'](target, source, key, args)
  }

  publish({ channel }, { exchange, key, body, inTx, ...options }) {
    if (options.expiration === 0) this.#mayHaveExpired = true
    return new Promise((resolve) => {
      channel.publish(exchange, key, Buffer.from(body), options, (error) =>
        resolve(error?.message ?? 'confirmed'),
      )
      if (inTx) resolve('sent')
    })
  }

  endPublishing({ channel }, { end }) {
    return tx[end](channel)
  }

  async get(lane, { queue, noAck }) {
    const message = await lane.channel.get(queue, { noAck })
    if (message && !noAck) lane.held.push(message.fields.deliveryTag)
    return message && compared.got(shown(message), { mayHaveExpired: this.#mayHaveExpired })
  }

  async consume(lane, { queue, noAck, prefetch }) {
    if (lane.consumerTag) return
    const take = (message) => {
      if (!message) return
      if (!noAck) lane.held.push(message.fields.deliveryTag)
      lane.holders[message.fields.deliveryTag] = message.fields.consumerTag
      this.#record(queue, shown(message))
    }
    lane.consumerTag = `c${++lane.consumerCount}`
    await lane.channel.prefetch(prefetch)
    await lane.channel.consume(queue, take, { noAck, consumerTag: lane.consumerTag })
  }

  async cancel(lane) {
    await lane.channel.cancel(lane.consumerTag ?? 'unknown')
    lane.consumerTag = undefined
  }

  settle(lane, { how, pick, multiple, requeue }) {
    const { channel, held, settled } = lane
    if (held.length === 0) return []
    const at = pick % held.length
    const message = { fields: { deliveryTag: held[at] } }
    if (how === 'reject') channel.reject(message, requeue)
    else channel[how](message, multiple, requeue)
    const tags = multiple && how !== 'reject' ? held.splice(0, at + 1) : held.splice(at, 1)
    settled?.push(...tags)
    lane.commitRequeues ||= settled && requeue && how !== 'ack'
    return tags
  }

  settleUnknown({ channel }) {
    channel.ack({ fields: { deliveryTag: 99_999 } })
  }

  recover(lane) {
    lane.held = []
    return lane.channel.recover()
  }

  selectTx(lane, { queue }) {
    // a commit settles several messages at once
    if (!this.#queues.has(queue) || this.#avoids('severalRequeued', queue)) return
    lane.settled ??= []
    return tx.select(lane.channel)
  }

  async endTx(lane, { end }) {
    if (!lane.settled) return
    // TernMQ applies a commit in the order of its parts. In RabbitMQ, its acks can overtake its requeues and free the prefetch
    if (end === 'commit' && lane.commitRequeues && lane.settled.length > 1) await this.cancel(lane)
    lane.commitRequeues = false
    if (end === 'rollback') lane.held = [...lane.held, ...lane.settled].sort((a, b) => a - b)
    lane.settled = []
    await tx[end](lane.channel)
  }

  closeChannel({ channel }) {
    return channel.close()
  }

  breakConnection(_, { queue }) {
    this.#drop(queue)
    this.#lanes.delete(queue)
  }

  async setPolicy(_, { queue, definition }) {
    const path = `policies/${this.#vhost}/${queue}`
    if (Object.keys(definition).length > 0) {
      await this.#broker.api('PUT', path, { pattern: `^${queue}$`, 'apply-to': 'queues', definition })
      this.#policies.set(queue, definition)
    } else if (this.#policies.delete(queue)) await this.#broker.api('DELETE', path)
    if (definition['message-ttl'] === 0) this.#mayHaveExpired = true
  }

  #drop(name) {
    const connection = this.#connections.get(name)
    this.#connections.delete(name)
    connection.connection.stream.destroy(new Error('broken by the test'))
  }

  async #connectionOf(lane) {
    const name = QUEUES.includes(lane) ? lane : ''
    if (this.#connections.has(name)) return this.#connections.get(name)
    const connection = await amqp.connect(`${this.#broker.url}/${this.#vhost}`, { noDelay: true })
    connection.on('error', (error) => {
      if (this.#connections.get(name) === connection) this.#record('connection', closeText(error))
    })
    return this.#connections.set(name, connection).get(name)
  }

  async #beforeRequeue(lane, queue) {
    // TernMQ requeues all messages together. RabbitMQ requeues those of `basic.get` first, and then those of each consumer
    const isMixed = new Set(lane.held.map((tag) => lane.holders[tag])).size > 1
    const hasTooMany = isMixed || (lane.held.length > 1 && this.#avoids('severalRequeued', queue))
    if (hasTooMany || this.#avoids('requeueToConsumer', queue)) await this.cancel(lane)
    if (hasTooMany)
      for (const deliveryTag of lane.held.splice(1)) lane.channel.ack({ fields: { deliveryTag } })
  }

  #avoids(situation, queue) {
    const policy = Object.entries(this.#policies.get(queue) ?? {}).map(([key, value]) => [`x-${key}`, value])
    return avoided[situation]({ ...Object.fromEntries(policy), ...this.#queues.get(queue)?.args })
  }

  async #lane(name) {
    if (this.#lanes.has(name)) return this.#lanes.get(name)
    const channel = await (await this.#connectionOf(name))[
      name === 'confirms' ? 'createConfirmChannel' : 'createChannel'
    ]()
    channel.on('error', (error) => this.#record('closed', closeText(error)))
    channel.on('return', (message) => this.#record('returned', shown(message)))
    channel.on('close', () => this.#lanes.get(name)?.channel === channel && this.#lanes.delete(name))
    if (name === 'tx') await tx.select(channel)
    return this.#lanes.set(name, { channel, held: [], holders: {}, consumerCount: 0 }).get(name)
  }

  #recordDead(queue, letter) {
    const [{ reason }] = letter.headers['x-death']
    const source = `${queue} ${reason}`
    this.#record(source, letter)
    if (reason === 'rejected') this.#events[source] = compared.rejected(this.#events[source])
  }

  #record(source, event) {
    this.#events[source] ??= []
    this.#events[source].push(event)
  }
}

function laneOf(act, { queue, inTx }) {
  if (inTx || act === 'endPublishing') return 'tx'
  if (act === 'publish') return 'confirms'
  return queue === undefined || ['declareQueue', 'deleteQueue', 'purge', 'setPolicy'].includes(act)
    ? 'definitions'
    : queue
}

function shown({ content, fields, properties }) {
  const deaths = properties.headers?.['x-death']?.map((death) => ({
    ...compared.death(death),
    time: undefined,
  }))
  return {
    body: `${content}`,
    ...fields,
    ...properties,
    headers: { ...properties.headers, 'x-death': deaths },
  }
}
