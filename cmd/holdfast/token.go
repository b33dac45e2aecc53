package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
)

func tokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Let proxies on other hosts join a group",
		Long: `A token lets "holdfast proxy --join" serve a group that has tls-group-ca, without its
password or its CA's key. Run these commands on a machine of the group.`,
		Args: followedBy("create, list or revoke"),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(tokenCreateCommand(), tokenListCommand(), tokenRevokeCommand())
	return cmd
}

func tokenCreateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Print a new token",
		Long: `Create prints a token, which cannot be shown again. A proxy that has joined stays until
the token is revoked. After the first token, the group cannot go back to Holdfast 0.2.0.`,
		Example: `  holdfast token create web-1 > token
  holdfast token create sidecars --reusable --expires 0`,
		Args: oneArgument("name"),
	}
	reusable := cmd.Flags().Bool("reusable", false, "admit any number of proxies instead of one")
	expires := cmd.Flags().Duration("expires", 24*time.Hour, "how long new proxies can join; 0: until the token is revoked")
	ask := tokenRequest(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *expires != 0 && *expires < time.Millisecond {
			return fmt.Errorf("--expires is %v: give a time such as 1h, or 0 for no limit", *expires)
		}
		if args = append(args, strconv.FormatInt(expires.Milliseconds(), 10)); *reusable {
			args = append(args, "REUSABLE")
		}
		v, err := ask(args)
		if err == nil {
			_, err = fmt.Fprintln(cmd.OutOrStdout(), v.Text)
		}
		return err
	}
	return cmd
}

func tokenListCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the tokens, and the hosts of their connected proxies", Args: noArguments}
	ask := tokenRequest(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		v, err := ask(nil)
		if err != nil {
			return err
		}
		w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "NAME\tSTATE\tEXPIRES\tHOSTS")
		for _, token := range v.Elems {
			f := token.Pairs()
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", f["name"].Text, f["state"].Text, cmp.Or(f["expires"].Text, "-"), cmp.Or(f["hosts"].Text, "-"))
		}
		return w.Flush()
	}
	return cmd
}

func tokenRevokeCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "revoke NAME", Short: "Delete a token, and disconnect its proxies", Args: oneArgument("name")}
	ask := tokenRequest(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, err := ask(args)
		if err == nil {
			fmt.Fprintf(cmd.OutOrStdout(), "revoked %s\n", args[0])
		}
		return err
	}
	return cmd
}

// tokenRequest gives cmd the flags that select a group. The result sends that group the subcommand of SENTINEL TOKEN
// with cmd's name.
func tokenRequest(cmd *cobra.Command) func(args []string) (resp.Value, error) {
	named := &reach.GroupFlags{Flags: reach.Flags{Port: 26379}}
	o := status.Options{Access: named.Access, File: proxyFile}
	f := cmd.Flags()
	f.StringArrayVar(&named.Sentinels, "sentinel", nil, "use these sentinels (`addresses`) instead")
	f.StringVar(&o.Group, "group", up.Group, "name of the group, with --sentinel")
	named.Register(f)
	return func(args []string) (v resp.Value, _ error) {
		if err := named.Resolve(cmd.Context(), 0); err != nil {
			return v, err
		}
		selectGroup(&o, named, f)
		group, sentinels, access, err := o.FindGroup(cmd.Context())
		ctx := view.WithAccess(cmd.Context(), access)
		if err == nil && cmd.Name() == "list" {
			sentinels, err = findLeader(ctx, group, sentinels)
		}
		if err == nil {
			v, err = askAnySentinel(ctx, sentinels, append([]string{"SENTINEL", "TOKEN", cmd.Name(), group}, args...))
		}
		if err == nil && cmd.Name() == "create" && access.Nodes.Password+access.Sentinels.Password == "" {
			warn("unless the nodes require a password, the token's host can read, write and administer them")
		}
		return v, named.Explain(cmd.Context(), err)
	}
}

// findLeader returns the address of the leading sentinel alone. Another one may be cut off, and list revoked tokens.
func findLeader(ctx context.Context, group string, sentinels []string) ([]string, error) {
	g := view.AskGroup(ctx, group, nil, sentinels)
	g.AwaitElection(ctx, func(g *view.Group) bool { return g.Leader() != "" })
	if g.Err != nil {
		return nil, fmt.Errorf("%w (%s)", g.Err, tokenAdvice)
	}
	if leader := g.Leader(); leader != "" {
		return []string{leader}, nil
	}
	return nil, errors.New("no leading sentinel answers, and another one's list may be out of date: see holdfast status")
}

const tokenAdvice = "run this on a machine of the group, or give --sentinel, the password and --tls-group-ca"

// askAnySentinel tries the next sentinel only if the request has certainly not been carried out.
func askAnySentinel(ctx context.Context, sentinels, request []string) (resp.Value, error) {
	const dialWait, replyWait = 3 * time.Second, 10 * time.Second
	failures := errors.New("no sentinel takes the request (" + tokenAdvice + ")")
	for _, addr := range sentinels {
		dialing, cancel := context.WithTimeout(ctx, dialWait)
		c, err := view.DialSentinel(dialing, addr)
		if cancel(); err != nil {
			failures = fmt.Errorf("%w; %s: %w", failures, addr, err)
			continue
		}
		asking, cancel := context.WithTimeout(ctx, replyWait)
		v, err := c.Do(asking, request...)
		cancel()
		switch c.Close(); {
		case v.Kind != '-':
			return v, err
		case strings.HasPrefix(v.Text, "ERR unknown subcommand"):
			return v, fmt.Errorf("tokens need Holdfast %s or later on every component: upgrade sentinel %s", protocol.CapRelease030, addr)
		case !strings.HasPrefix(v.Text, "NOQUORUM"):
			return v, errors.New(strings.TrimPrefix(v.Text, "ERR "))
		}
		failures = err
	}
	return resp.Value{}, failures
}
