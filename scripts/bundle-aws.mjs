// The part of AWS's SDK that finds credentials, as one file for src/base/host/real/buckets/s3-packages.ts. As a dependency,
// it could not be pinned: its packages require each other with ranges, and later versions drop Node.js 20.
import { build } from 'esbuild'

export function bundleAwsSdk(folder, options) {
  return build({
    ...options,
    format: 'cjs',
    stdin: {
      contents: `export { defaultProvider } from '@aws-sdk/credential-provider-node'
        export { parseKnownFiles } from '@smithy/core/config'`,
      resolveDir: '.',
    },
    outfile: `${folder}/aws-sdk.cjs`,
    mainFields: ['module', 'main'],
    minifyWhitespace: true,
    lineLimit: 160,
    supported: { 'dynamic-import': false },
    define: { 'process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED': '"true"' },
    metafile: true,
  })
}
