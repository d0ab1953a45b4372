/**
 * Variables of the commands for a running server, which are no settings. A shell often has them when
 * a server is started there.
 */
export const clientVariables = {
  accessKey: 'TERNMQ_ACCESS_KEY',
  secretKey: 'TERNMQ_SECRET_KEY',
  tls: 'TERNMQ_TLS',
  sourceAccessKey: 'TERNMQ_SOURCE_ACCESS_KEY',
  sourceSecretKey: 'TERNMQ_SOURCE_SECRET_KEY',
  sourceTls: 'TERNMQ_SOURCE_TLS',
  runDir: 'TERNMQ_RUN_DIR',
  cacheDir: 'TERNMQ_CACHE_DIR',
} as const

/** Whether a variable of this name can configure a server. */
export function isSettingVariable(name: string): boolean {
  return /^(TERNMQ_|NAMESRV_ADDR$)/i.test(name) && !Object.values<string>(clientVariables).includes(name)
}
