/** Environment variables for CLI commands. They are not server settings, but a server's shell often has them. */
export const clientVariables = {
  accessKey: 'TERNMQ_ACCESS_KEY',
  secretKey: 'TERNMQ_SECRET_KEY',
  token: 'TERNMQ_TOKEN',
  tls: 'TERNMQ_TLS',
  sourceAccessKey: 'TERNMQ_SOURCE_ACCESS_KEY',
  sourceSecretKey: 'TERNMQ_SOURCE_SECRET_KEY',
  sourceTls: 'TERNMQ_SOURCE_TLS',
  runDir: 'TERNMQ_RUN_DIR',
  cacheDir: 'TERNMQ_CACHE_DIR',
} as const

/** Whether an environment variable with this name can configure a server. */
export function isSettingVariable(name: string): boolean {
  return /^(TERNMQ_|NAMESRV_ADDR$)/i.test(name) && !Object.values<string>(clientVariables).includes(name)
}
