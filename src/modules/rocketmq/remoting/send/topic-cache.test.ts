import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { SerializeType } from '../../../../protocol/frame/frame.ts'
import { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { TopicCache } from './topic-cache.ts'

describe('TopicCache', () => {
  it('finds topics by the bytes of their names until they are deleted', () => {
    const followers: ((topic: Topic) => void)[] = []
    const known = new TopicCache({ followRemovals: (callback) => followers.push(callback) })
    const orders = topicOf('Orders')
    known.add(orders)
    known.add(topicOf('Orders2'))
    assert.equal(found(known, 'Orders'), orders)
    assert.equal(found(known, 'Order'), undefined)
    for (const removed of followers) removed(orders)
    assert.equal(found(known, 'Orders'), undefined)
    const again = topicOf('Orders')
    known.add(again)
    assert.equal(found(known, 'Orders'), again)
  })

  it('limits the number of topics', () => {
    const known = new TopicCache({ followRemovals: () => undefined })
    for (let i = 0; i < 65_537; i++) known.add(topicOf(`T${i}`))
    assert.equal(found(known, 'T1'), undefined)
    assert.equal(found(known, 'T65536')?.name, 'T65536')
  })
})

function topicOf(name: string): Topic {
  return { name, isDeleted: false, queues: { topicBytes: Buffer.from(name) } } as Topic
}

function found(known: TopicCache, name: string): Topic | undefined {
  const header = headerOf(name)
  return known.find(header, header.letter('b'.charCodeAt(0)))
}

function headerOf(topic: string): HeaderScan {
  const header = new HeaderScan()
  const json = Buffer.from(JSON.stringify({ code: 310, extFields: { b: topic } }))
  header.read(json, 0, json.length, SerializeType.JSON)
  return header
}
