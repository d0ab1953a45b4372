import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { type Bucket, BucketError, bodyOf, type ObjectBody } from '../../bucket.ts'

/** Each call returns a new client of the same prefix, which is empty at first. */
export type OpenFolder = (folder?: string) => Bucket

export type BucketChecks = Readonly<Record<string, (open: OpenFolder) => Promise<void>>>

export function textBody(text: string): ObjectBody {
  return bodyOf(Buffer.from(text))
}

/** All chunks share one buffer. */
export function streamedBody(content: Buffer): ObjectBody {
  const shared = Buffer.alloc(300_001)
  return {
    ...bodyOf(content),
    async *chunks() {
      for (let at = 0; at < content.length; at += shared.length)
        yield shared.subarray(0, content.copy(shared, 0, at))
    },
  }
}

export const bucketContract: BucketChecks = {
  async 'stores, replaces, deletes and counts'(open) {
    const bucket = open('b')
    assert.equal(await bucket.get('x/a'), undefined)
    await bucket.delete('x/a')
    for (const text of ['first', '', '<Error><Code>SlowDown</Code></Error>']) {
      await bucket.put('x/a', textBody(text))
      assert.equal(String(await bucket.get('x/a')), text)
    }
    await bucket.delete('x/a')
    assert.equal(await bucket.get('x/a', { at: 0, bytes: 1 }), undefined)
    assert.deepEqual(await bucket.list(''), [])
    assert.deepEqual(bucket.requests, {
      put: { count: 3, failures: 0, bytes: 41 },
      get: { count: 5, failures: 0, bytes: 41 },
      list: { count: 1, failures: 0, bytes: 0 },
      delete: { count: 2, failures: 0, bytes: 0 },
    })
  },

  async 'reads ranges, also beyond the end'(open) {
    const bucket = open()
    for (const text of ['0123456789', '']) {
      await bucket.put('a', textBody(text))
      for (const at of [0, 3, 9, 10, 50])
        for (const bytes of [0, 1, 7, 2 ** 40])
          assert.equal(String(await bucket.get('a', { at, bytes })), text.slice(at, at + bytes))
    }
  },

  async 'streams chunks that share a buffer, and serves 100 reads at once'(open) {
    const [bucket, content] = [open(), randomBytes(9_000_000)]
    await bucket.put('a', streamedBody(content))
    assert.ok((await bucket.get('a'))?.equals(content))
    const read = async (at: number): Promise<void> =>
      assert.deepEqual(await bucket.get('a', { at, bytes: 999 }), content.subarray(at, at + 999))
    await Promise.all(Array.from({ length: 100 }, (_, index) => read(index * 89_999)))
  },

  async 'stores nothing of a body that fails, or has another length or CRC'(open) {
    const [bucket, body, failure] = [open(), textBody('content'), new Error('the disk fails')]
    for (const wrong of [{ crc: 1 }, { bytes: 6 }, { bytes: 8 }])
      await assert.rejects(bucket.put('a', { ...body, ...wrong }), BucketError)
    async function* chunks(): AsyncGenerator<Buffer> {
      yield* body.chunks()
      throw failure
    }
    await assert.rejects(bucket.create('a', { ...body, chunks }), (error) => error === failure)
    assert.deepEqual(await bucket.list(''), [])
  },

  async 'lists in ascending order, by prefix and after a key'(open) {
    const bucket = open('b')
    const keys = ['Z', 'm-1', 'm.1', 'm/01', 'm/02', 'm/1/deep', 'm0', 'o/1']
    for (const key of keys.toReversed()) await bucket.put(key, textBody(key))
    await open('b2').put('m/01', textBody('of a neighbour'))
    for (const prefix of ['', 'm', 'm/', 'm/0', 'none/'])
      for (const after of ['', 'a', 'm/01', 'm/015', 'z']) {
        const expected = keys.filter((key) => key.startsWith(prefix) && key > after)
        assert.deepEqual(
          await bucket.list(prefix, after),
          expected.map((key) => ({ key, bytes: key.length })),
        )
      }
  },

  async 'keeps folders with odd names apart'(open) {
    const names = ['%41@b', 'A@b', "a b+c&d=(é)'"]
    assert.deepEqual(await open().folders(), [])
    await open().put('top', textBody(''))
    for (const name of [...names, 'emptied']) await open(name).put('x/a', textBody(name))
    await open('emptied').delete('x/a')
    assert.deepEqual(await open().folders(), names)
    for (const name of names) {
      assert.equal(String(await open(name).get('x/a')), name)
      assert.deepEqual(await open(name).list('x/', 'x/0'), [{ key: 'x/a', bytes: Buffer.byteLength(name) }])
    }
  },

  async 'rejects calls under way and later ones when it is closed'(open) {
    const bucket = open()
    const underWay = bucket.put('a', textBody('x'))
    bucket.close()
    const calls = [underWay, bucket.get('a'), bucket.list(''), bucket.folders(), bucket.delete('a')]
    await Promise.all(calls.map((call) => assert.rejects(call, BucketError)))
  },
}

/** For servers with conditional writes. */
export const conditionContract: BucketChecks = {
  async 'creates only a missing object'(open) {
    const bucket = open()
    assert.equal(await bucket.create('m/1', textBody('first')), true)
    for (const bytes of [1, 280_000, 9_000_000])
      assert.equal(await bucket.create('m/1', streamedBody(Buffer.alloc(bytes))), false)
    assert.equal(String(await bucket.get('m/1')), 'first')
    await bucket.delete('m/1')
    assert.equal(await bucket.create('m/1', textBody('again')), true)
  },

  async 'lets exactly one of eight writers create an object'(open) {
    const writers = Array.from({ length: 8 }, () => open('b'))
    const reader = open('b')
    for (let round = 0; round < 10; round++) {
      const key = `m/${round}`
      const results = await Promise.all(writers.map((each, index) => each.create(key, textBody(`${index}`))))
      const winner = Number(await reader.get(key))
      assert.deepEqual(
        results,
        writers.map((_, index) => index === winner),
      )
    }
  },
}
