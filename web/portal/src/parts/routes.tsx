import type { ComponentType } from 'react'
import { Route, Switch } from 'wouter'

type Props = { of: Record<string, ComponentType<{ id: string; keyId: string }>>; list: ComponentType }

/** Routes shows the page of the first path that fits, with its decoded parameters, or else the list. */
export const Routes = ({ of, list: List }: Props) => (
  <Switch>
    {Object.entries(of).map(([path, Content]) => (
      <Route<{ id?: string; keyId?: string }> key={path} path={path}>
        {({ id = '', keyId = '' }) => <Content id={decodeURIComponent(id)} keyId={decodeURIComponent(keyId)} />}
      </Route>
    ))}
    <Route>
      <List />
    </Route>
  </Switch>
)
