import { MqError } from '../../../errors.ts'
import { installed } from '../installed-package.ts'

export type Variables = Readonly<Record<string, string | undefined>>

export interface Keys {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
  readonly expiration?: Date
}

export interface RequestHead {
  readonly method: string
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
}

export interface XmlNode {
  readonly name?: string
  readonly text?: string
  readonly children?: readonly XmlNode[]
}

export interface S3Packages {
  sign(request: RequestHead & { service: 's3'; region: string }, keys: Keys): RequestHead
  parseXml(text: string): { readonly root: XmlNode }
}

export type Profile = Variables

interface AwsSdk {
  /** The result caches keys, and refreshes them before they expire. */
  defaultProvider(options: object): () => Promise<Keys>
  parseKnownFiles(options: object): Promise<Record<string, Profile | undefined>>
}

export function s3Packages(): S3Packages {
  return { ...required('aws4'), ...required('@rgrove/parse-xml') } as S3Packages
}

/** The program has the SDK as one file (scripts/bundle-aws.mjs), which `ternmq/testing` shares. */
export function awsSdk(): AwsSdk {
  return (installed('./aws-sdk.cjs') ??
    installed('../program/aws-sdk.cjs') ?? {
      ...required('@aws-sdk/credential-provider-node'),
      ...required('@smithy/core/config'),
    }) as AwsSdk
}

function required(name: string): object {
  const loaded = installed(name)
  if (!loaded) throw new MqError('badSetting', `s3:// requires the package ${name}`)
  return loaded
}
