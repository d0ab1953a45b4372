/** Returns the options without undefined values, so that these do not override the defaults. */
export function definedOptions<Options extends object>(options: Options): Options {
  const defined = Object.entries(options).filter(([, value]) => value !== undefined)
  return Object.fromEntries(defined) as Options
}
