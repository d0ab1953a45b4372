import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import fc from 'fast-check'
import { MqError } from '../../base/errors.ts'
import { endpointUrlOf, parseBucketUrl } from '../../base/host/bucket-url.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { maybeSecret } from '../../protocol/model/unused-settings.ts'
import { testHost } from '../../store/test-kit/test-store.ts'
import { loadConfig } from './load-config.ts'
import type { Config } from './settings.ts'
import { suggestSetting } from './unsupported-settings.ts'

async function read(given: Record<string, string>): Promise<Config> {
  const host = testHost(new MemoryDisk({ clock: new VirtualClock(0) }))
  const flags = { storePathRootDir: '/store', ...given }
  return (await loadConfig(host, { flags, file: undefined, isInsecureOpen: false, environment: {} })).values
}

describe('The settings of tiered storage', () => {
  it('accept other spellings of a URL', async () => {
    for (const tieredStoreUrl of ['s3://shop/a/b', 'S3://shop//a/b/', ' "s3://shop/a/b//" ']) {
      const place = parseBucketUrl((await read({ tieredStoreUrl })).tieredStoreUrl, 'url')
      assert.deepEqual(place, { scheme: 's3', bucket: 'shop', prefix: 'a/b' })
    }
    await read({ tieredStoreUrl: `${pathToFileURL('/store')}-100%/`, tieredStoreEndpoint: 'HTTP://[::1]:9/' })
  })

  it('name a mistake, and no password', async () => {
    const mistakes: [Record<string, string>, RegExp][] = [
      [{ tieredStoreUrl: '/mnt/tier' }, /must be s3:/],
      [{ tieredStoreUrl: 'https://me:hush@host/shop' }, /belongs in tieredStoreEndpoint/],
      [{ tieredStoreUrl: 's3://host:9000/shop' }, /belongs in tieredStoreEndpoint/],
      [{ tieredStoreUrl: 's3://me:hush/x@shop' }, /user or password/],
      [{ tieredStoreUrl: 's3://me:hush$x@shop' }, /\*\*\*@shop/],
      [{ tieredStoreUrl: 's3://shop?key=hush' }, /must not contain \?/],
      [{ tieredStoreUrl: 's3://shop/../other' }, /must not have \. or/],
      [{ tieredStoreUrl: 'file://mnt/tier' }, /three slashes/],
      [{ tieredStoreUrl: pathToFileURL('/store/tier').href }, /inside the store/],
      [
        { tieredStoreUrl: pathToFileURL('/tier').href, tieredStoreEncryption: 'AES256' },
        /not encrypt a folder/,
      ],
      [{ tieredStoreEndpoint: 'host:9000' }, /must be https:/],
      [{ tieredStoreEndpoint: 'http://me:hush@host' }, /user or password/],
      [{ tieredStoreRegion: 'EU (Ireland)' }, /such as eu-west-1/],
      [{ tieredStoreEncryption: 'AES256', tieredStoreKmsKeyId: 'k' }, /requires tieredStoreEncryption/],
    ]
    for (const [flags, message] of mistakes) {
      const text = await read(flags).then(() => 'accepted', String)
      assert.match(text, message)
      assert.doesNotMatch(text, /hush/)
    }
  })

  it('refuse any text only as a bad setting', () => {
    const schemes = fc.constantFrom('s3://', 'file:///', 'http://')
    const parts = fc.array(fc.constantFrom(...'a/.:@%[\\é \n', '%2F', '%ff'))
    const property = fc.property(schemes, parts, (scheme, rest) => {
      try {
        const parse = scheme === 'http://' ? endpointUrlOf : parseBucketUrl
        return parse(scheme + rest.join(''), 'url') !== undefined
      } catch (error) {
        return error instanceof MqError && error.kind === 'badSetting'
      }
    })
    fc.assert(property, { seed: 1, numRuns: 500 })
  })

  it("are suggested for RocketMQ's, whose keys stay hidden", () => {
    assert.equal(suggestSetting('tieredStoreFilePath'), 'tieredStoreUrl')
    assert.ok(maybeSecret('objectStoreSecretKey'))
  })
})
