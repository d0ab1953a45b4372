import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import { inspect } from 'node:util'
import type { BucketSettings } from '../../../bucket.ts'
import { VirtualClock } from '../../simulated/virtual-clock.ts'
import {
  bucketSettings,
  type Handler,
  mockServer,
  refusal,
  reply,
  TEST_KEYS,
  testBucket,
} from '../../test-kit/test-s3.ts'
import { S3Account } from './s3-account.ts'
import type { EnvVariables } from './s3-packages.ts'

/** Replaces the environment, which the SDK reads. `files` has the contents for variables that name a file. */
function isolated(
  t: TestContext,
  given: EnvVariables,
  files: EnvVariables = {},
): { variables: EnvVariables } {
  const [before, dir] = [process.env, mkdtempSync(join(tmpdir(), 'ternmq-aws-'))]
  t.after(() => {
    process.env = before
    rmSync(dir, { recursive: true })
  })
  process.env = {
    HOME: dir,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED: 'true',
    ...given,
  }
  for (const [name, content = ''] of Object.entries(files)) {
    process.env[name] = join(dir, name)
    writeFileSync(join(dir, name), content)
  }
  return { variables: process.env }
}

function roleKeys(id: string, lifeMs = 3_600_000): Handler {
  const Expiration = new Date(Date.now() + lifeMs)
  return reply(
    200,
    JSON.stringify({ AccessKeyId: id, SecretAccessKey: 's', Token: `${id}-token`, Expiration }),
  )
}

/** Each object has the access key, region and token of its request. */
const echo: Handler = ({ headers }, response) => {
  const [, id, region] = /Credential=(\w+)\/\d+\/([^/]+)/.exec(headers.authorization ?? '') ?? []
  response.end([id, region, headers['x-amz-security-token']].join(' ').trim())
}

const ROLE = 'arn:aws:iam::1:role/broker'
const assumed = (action: string): string =>
  `<${action}Response><${action}Result><Credentials><AccessKeyId>assumed</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
  <SessionToken>t</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></${action}Result></${action}Response>`

describe('An S3 account', () => {
  it('computes its URL from settings, then variables', async () => {
    const urlOf = async (
      settings: Partial<BucketSettings>,
      variables: EnvVariables,
      bucket = 'shop',
    ): Promise<string> => {
      const account = new S3Account(
        bucketSettings(settings),
        bucket,
        { ...TEST_KEYS, ...variables },
        new VirtualClock(0),
      )
      return (await account.access()).url.href
    }
    const regions = { AWS_REGION: 'eu-west-1', AWS_DEFAULT_REGION: 'other' }
    const endpoints = { AWS_ENDPOINT_URL_S3: 'http://s3.test:9', AWS_ENDPOINT_URL: 'http://all.test' }
    assert.equal(await urlOf({}, regions), 'https://shop.s3.eu-west-1.amazonaws.com/')
    assert.equal(
      await urlOf({ region: 'cn-north-1' }, regions),
      'https://shop.s3.cn-north-1.amazonaws.com.cn/',
    )
    const [fips, dual] = [{ AWS_USE_FIPS_ENDPOINT: 'true' }, { AWS_USE_DUALSTACK_ENDPOINT: 'TRUE ' }]
    for (const [region, variables, host] of [
      ['eusc-de-east-1', {}, 's3.eusc-de-east-1.amazonaws.eu'],
      ['us-iso-east-1', {}, 's3.us-iso-east-1.c2s.ic.gov'],
      ['us-isob-east-1', {}, 's3.us-isob-east-1.sc2s.sgov.gov'],
      ['us-gov-west-1', fips, 's3-fips.us-gov-west-1.amazonaws.com'],
      ['cn-north-1', dual, 's3.dualstack.cn-north-1.amazonaws.com.cn'],
      ['us-east-2', { ...fips, ...dual }, 's3-fips.dualstack.us-east-2.amazonaws.com'],
      ['us-east-2', { AWS_USE_FIPS_ENDPOINT: 'false' }, 's3.us-east-2.amazonaws.com'],
    ] as const)
      assert.equal(await urlOf({ region }, variables), `https://shop.${host}/`)
    assert.equal(await urlOf({}, { ...endpoints, ...fips, ...dual }), 'http://s3.test:9/shop/')
    await assert.rejects(urlOf({ region: 'cn-north-1' }, fips), /has no FIPS endpoint/)
    assert.equal(await urlOf({}, {}, 'a.b'), 'https://s3.us-east-1.amazonaws.com/a.b/')
    assert.equal(await urlOf({}, endpoints), 'http://s3.test:9/shop/')
    assert.equal(
      await urlOf({ endpoint: 'https://own.test', addressing: 'host' }, endpoints),
      'https://shop.own.test/',
    )
    await assert.rejects(urlOf({ endpoint: 'http://[::1]', addressing: 'host' }, {}), /requires a host name/)
    await assert.rejects(urlOf({}, { AWS_ENDPOINT_URL: 'host' }), /AWS_ENDPOINT_URL must be/)
    await assert.rejects(urlOf({}, { AWS_SECRET_ACCESS_KEY: '' }), /must be set together/)
    await assert.rejects(urlOf({}, { AWS_CA_BUNDLE: 'missing.pem' }), /AWS_CA_BUNDLE cannot be read/)
  })

  it('says that it has no credentials', async (t) => {
    await assert.rejects(testBucket(t, await mockServer(t, echo), isolated(t, {})).get('a'), /no credentials/)
  })

  it('takes the region of a profile, and reads its keys again when they are refused', async (t) => {
    const keys = (id: string): string => `[shop]\naws_access_key_id=${id}\naws_secret_access_key=s`
    const files = {
      AWS_CONFIG_FILE: '[profile shop]\nregion=eu-west-3',
      AWS_SHARED_CREDENTIALS_FILE: keys('old'),
    }
    const options = isolated(t, { AWS_PROFILE: 'shop' }, files)
    const bucket = testBucket(t, await mockServer(t, echo, refusal(400, 'ExpiredToken'), echo), options)
    assert.equal(String(await bucket.get('a')), 'old eu-west-3')
    writeFileSync(options.variables.AWS_SHARED_CREDENTIALS_FILE ?? '', keys('new'))
    assert.equal(String(await bucket.get('a')), 'new eu-west-3')
  })

  it('caches the keys of a container, and refreshes them before they expire', async (t) => {
    const role = await mockServer(t, roleKeys('old'), roleKeys('new', 7_200_000))
    const options = isolated(t, { AWS_CONTAINER_CREDENTIALS_FULL_URI: role.endpoint })
    const bucket = testBucket(t, await mockServer(t, echo), options)
    await Promise.all([bucket.get('a'), bucket.get('a')])
    assert.equal(String(await bucket.get('a')), 'old us-east-1 old-token')
    const laterMs = Date.now() + 3_570_000
    t.mock.method(Date, 'now', () => laterMs)
    assert.equal(String(await bucket.get('a')), 'new us-east-1 new-token')
    assert.equal(role.seen.length, 2)
  })

  it('keeps valid keys while their refresh hangs', async (t) => {
    const role = await mockServer(t, roleKeys('old'), () => undefined)
    const { variables } = isolated(t, { AWS_CONTAINER_CREDENTIALS_FULL_URI: role.endpoint })
    const clock = new VirtualClock(Date.now() + 3_570_000)
    const account = new S3Account(bucketSettings({ endpoint: role.endpoint }), 'shop', variables, clock)
    await account.access()
    t.mock.method(Date, 'now', () => clock.nowMs())
    const access = account.access()
    const [request, response] = await once(role.server, 'request')
    assert.equal((await clock.advanceUntilSettled(access, 9000)).keys.accessKeyId, 'old')
    roleKeys('new')(request, response)
    assert.equal((await account.access()).keys.accessKeyId, 'new')
  })

  it('uses the role of an instance', async (t) => {
    const role = await mockServer(t, reply(200, 'session'), reply(200, 'broker'), roleKeys('ec2'))
    const files = { AWS_CONFIG_FILE: `[default]\nrole_arn=${ROLE}\ncredential_source=Ec2InstanceMetadata` }
    const sts = await mockServer(t, reply(200, assumed('AssumeRole')))
    const options = isolated(
      t,
      { AWS_EC2_METADATA_SERVICE_ENDPOINT: role.endpoint, AWS_ENDPOINT_URL_STS: sts.endpoint },
      files,
    )
    assert.equal(
      String(await testBucket(t, await mockServer(t, echo), options).get('a')),
      'assumed us-east-1 t',
    )
    assert.match(sts.seen[0]?.headers.authorization ?? '', /Credential=ec2/)
  })

  it('exchanges a web identity, and does not show it in an error', async (t) => {
    const token = 'eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJicm9rZXIifQ0'
    const refused = `<ErrorResponse><Error><Code>AccessDenied</Code><Message>Not authorized: ${token}</Message></Error></ErrorResponse>`
    const sts = await mockServer(t, reply(403, refused), async (request, response) =>
      response.end((await text(request)).includes(token) ? assumed('AssumeRoleWithWebIdentity') : ''),
    )
    const options = isolated(
      t,
      { AWS_ROLE_ARN: ROLE, AWS_ENDPOINT_URL_STS: sts.endpoint },
      { AWS_WEB_IDENTITY_TOKEN_FILE: token },
    )
    const bucket = testBucket(t, await mockServer(t, echo), options)
    const error = String(await bucket.get('a').catch(inspect))
    assert.match(error, /no credentials.*Not authorized/)
    assert.doesNotMatch(error, /eyJ/)
    assert.equal(String(await bucket.get('a')), 'assumed us-east-1 t')
  })
})
