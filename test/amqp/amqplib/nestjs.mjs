// NestJS's own transport for RabbitMQ.
import 'reflect-metadata'
import assert from 'node:assert/strict'
import { Controller, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import {
  ClientProxyFactory,
  Ctx,
  EventPattern,
  MessagePattern,
  Payload,
  RpcException,
  Transport,
} from '@nestjs/microservices'
import { from, lastValueFrom, toArray } from 'rxjs'
import { becomes, QUORUM } from './scene.mjs'

export const nestChecks = {
  async requests(s) {
    const handlers = [
      [MessagePattern('double'), (number) => 2 * number],
      [MessagePattern('each'), (items) => from(items)],
      [MessagePattern('fail'), () => Promise.reject(new RpcException('refused'))],
    ]
    await withService(s, {}, handlers, async (client) => {
      const numbers = Array.from({ length: 100 }, (_, at) => at)
      const doubled = await Promise.all(numbers.map((number) => lastValueFrom(client.send('double', number))))
      assert.deepEqual(
        doubled,
        numbers.map((number) => 2 * number),
      )
      assert.deepEqual(await lastValueFrom(client.send('each', numbers).pipe(toArray())), numbers)
      await assert.rejects(lastValueFrom(client.send('fail', 1)), { message: 'refused' })
    })
  },

  async 'manual-acks'(s) {
    const seen = []
    const handle = (data, context) => {
      const message = context.getMessage()
      seen.push(data)
      context.getChannelRef()[message.fields.redelivered ? 'ack' : 'nack'](message)
    }
    const options = { noAck: false, prefetchCount: 1, persistent: true, queueOptions: { arguments: QUORUM } }
    await withService(s, options, [[EventPattern('job'), handle]], async (client) => {
      for (const data of 'ab') await lastValueFrom(client.emit('job', data))
      await becomes(() => seen, [...'aabb'])
    })
  },

  async wildcards(s) {
    const seen = []
    await withService(
      s,
      { wildcards: true },
      [[EventPattern('order.*'), (data) => seen.push(data)]],
      async (client) => {
        for (const key of ['order.paid', 'user.new', 'order.sent']) await lastValueFrom(client.emit(key, key))
        await becomes(() => seen, ['order.paid', 'order.sent'])
      },
    )
  },
}

/** Starts a microservice with pairs of a decorator and its method, and passes a client to `use`. */
async function withService(s, given, handlers, use) {
  class Handlers {}
  class Service {}
  const { prototype } = Handlers
  for (const [at, [decorate, value]] of handlers.entries()) {
    const name = `handle${at}`
    prototype[name] = value
    Payload()(prototype, name, 0)
    Ctx()(prototype, name, 1)
    decorate(prototype, name, { value })
  }
  Controller()(Handlers)
  Module({ controllers: [Handlers] })(Service)
  const [transport, options] = [Transport.RMQ, { urls: [s.broker.url], queue: s.name, ...given }]
  const service = await NestFactory.createMicroservice(Service, { transport, options, logger: false })
  // direct reply-to has no acknowledgements
  const client = ClientProxyFactory.create({ transport, options: { ...options, noAck: true } })
  try {
    await service.listen()
    await use(client)
  } finally {
    await client.close()
    await service.close()
  }
}
