// The build compiles all JSX of the page to these functions. So no text is shown without `visible`, while values stay as they are.
import type { ElementType, Key, ReactElement } from 'react'
import * as react from 'react/jsx-runtime'
import { visibleText } from './visible-text.ts'

type Create = (type: ElementType, props: Readonly<Record<string, unknown>>, key?: Key) => ReactElement

export const { Fragment } = react

export const jsx: Create = (type, props, key) => react.jsx(type, withVisibleText(props), key)

export const jsxs: Create = (type, props, key) => react.jsxs(type, withVisibleText(props), key)

/** Mantine's components show `label` and `title` themselves, so those would miss the escapes. */
function withVisibleText(props: Readonly<Record<string, unknown>>): object {
  const shown = { ...props }
  for (const name of ['children', 'label', 'title'])
    if (props[name] !== undefined) shown[name] = visible(props[name])
  return shown
}

function visible(child: unknown): unknown {
  if (Array.isArray(child)) return child.map(visible)
  return typeof child === 'string' ? visibleText(child) : child
}
