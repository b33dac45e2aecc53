package servercheck

import (
	"context"
	"slices"
	"strings"

	"holdfast/backend/client"
	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// HiddenCommands returns the commands of a node that the server's version has too, but that rename-command has renamed
// or disabled there. It runs none of them. An error means that neither COMMAND INFO nor ACL DRYRUN could tell.
func HiddenCommands(ctx context.Context, conn *client.Conn, info resp.Info) ([]string, error) {
	var names []string
	for _, c := range command.All {
		if versionHas(info, c) {
			names = append(names, strings.ToUpper(c.Name))
		}
	}
	reply, err := conn.Do(ctx, append([]string{"COMMAND", "INFO"}, names...)...)
	exists := func(name string) bool {
		return slices.ContainsFunc(reply.Elems, func(v resp.Value) bool { return len(v.Elems) > 0 && strings.EqualFold(v.Elems[0].Text, name) })
	}
	if err != nil {
		if _, refused := conn.Do(ctx, "ACL", "DRYRUN", "default", "INFO"); refused != nil {
			return nil, err
		}
		exists = func(name string) bool {
			_, err := conn.Do(ctx, "ACL", "DRYRUN", "default", name)
			return err == nil || !strings.Contains(err.Error(), "not found")
		}
	}
	return slices.DeleteFunc(names, exists), conn.Broken()
}

// versionHas reports whether the server's version lists c. Valkey reports itself as Redis 7.2, and has taken up only
// some later commands.
func versionHas(info resp.Info, c *command.Command) bool {
	version, valkey := strings.Replace(info["redis_version"], developmentVersion, "7.2", 1), info["valkey_version"]
	switch {
	case c.Name == "holdfast" || c.Name == "quit": // QUIT is listed only since Redis 7
		return false
	case valkey != "" && (c.Name == "hgetdel" || c.Name == "msetex"):
		return isAfter(valkey, "9.0")
	case c.Name == "delifeq", valkey != "" && c.Cats&command.CatHash != 0 && c.NewerThan(version):
		return !isAfter("9.0", valkey)
	}
	return !c.NewerThan(version)
}
