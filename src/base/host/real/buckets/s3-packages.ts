import { MqError } from '../../../errors.ts'
import { loadOptionalPackage } from '../installed-package.ts'

export type EnvVariables = Readonly<Record<string, string | undefined>>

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

export type Profile = EnvVariables

interface AwsSdk {
  /** Returns a provider that caches credentials, and refreshes them before they expire. */
  defaultProvider(options: object): () => Promise<Keys>
  parseKnownFiles(options: object): Promise<Record<string, Profile | undefined>>
}

export function s3Packages(): S3Packages {
  return { ...requirePackage('aws4'), ...requirePackage('@rgrove/parse-xml') } as S3Packages
}

/** Loads AWS's SDK. The build bundles it into one file (scripts/bundle-aws.mjs), which `ternmq/testing` shares. */
export function awsSdk(): AwsSdk {
  return (loadOptionalPackage('./aws-sdk.cjs') ??
    loadOptionalPackage('../program/aws-sdk.cjs') ?? {
      ...requirePackage('@aws-sdk/credential-provider-node'),
      ...requirePackage('@smithy/core/config'),
    }) as AwsSdk
}

function requirePackage(name: string): object {
  const loaded = loadOptionalPackage(name)
  if (!loaded) throw new MqError('badSetting', `s3:// requires the package ${name}`)
  return loaded
}
