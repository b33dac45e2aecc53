package check

import (
	"cmp"

	"holdfast/backend/internal/clients/rename"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/conf"
)

// NodeRules returns an error if a node would not start with the users, ACL file or renamed commands of c.
func NodeRules(c *conf.NodeConfig) error {
	_, errUsers := groupsetup.UsersIn(c).All()
	_, errRenames := rename.New(c.RenameCommands)
	return cmp.Or(errUsers, errRenames)
}
