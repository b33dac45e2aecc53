package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"holdfast/backend"
)

// manCommand returns the hidden subcommand that writes the manual pages of all commands, for use in
// building distribution packages.
func manCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man DIR",
		Short:  "Write the manual pages into a directory",
		Args:   oneArgument("directory"),
		Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, c := range withSubcommands(cmd.Root()) {
				name := filepath.Join(args[0], pageName(c)+".1")
				if err := os.WriteFile(name, manPage(c), 0o644); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// listedCommands are the subcommands and topics that the help of cmd lists.
func listedCommands(cmd *cobra.Command) []*cobra.Command {
	var all []*cobra.Command
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() && c.Name() != "help" || c.IsAdditionalHelpTopicCommand() {
			all = append(all, c)
		}
	}
	return all
}

// withSubcommands returns cmd and all listed commands below it.
func withSubcommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, c := range listedCommands(cmd) {
		all = append(all, withSubcommands(c)...)
	}
	return all
}

// pageName returns the name of a command's manual page, such as holdfast-node for "holdfast node".
func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// page builds a manual page in man(7) format.
type page struct{ bytes.Buffer }

// manPage renders a command's help as a manual page.
func manPage(cmd *cobra.Command) []byte {
	p := new(page)
	fmt.Fprintf(p, ".TH %s 1 \"\" \"Holdfast %s\" Holdfast\n", strings.ToUpper(roff(pageName(cmd))), backend.Version)
	p.section("NAME")
	fmt.Fprintf(p, "%s \\- %s\n", roff(pageName(cmd)), roff(cmd.Short))
	p.section("SYNOPSIS")
	p.text(cmd.UseLine())
	p.section("DESCRIPTION")
	p.text(cmd.Long)
	if subcommands := listedCommands(cmd); len(subcommands) > 0 {
		p.section("COMMANDS")
		for i, c := range subcommands {
			if c.GroupID != "" && (i == 0 || c.GroupID != subcommands[i-1].GroupID) {
				fmt.Fprintf(p, ".SS %s\n", roff(c.GroupID))
			}
			p.item(c.Name(), c.Short)
		}
	}
	connection := foldConnectionFlags(cmd)
	if flags := cmd.LocalFlags(); flags.HasAvailableFlags() || connection != "" {
		p.section("OPTIONS")
		p.text(strings.Trim(flags.FlagUsagesWrapped(76)+connection, "\n"))
	}
	p.directives(cmd.Name())
	if cmd.Example != "" {
		p.section("EXAMPLES")
		p.text(cmd.Example)
	}
	p.section("SEE ALSO")
	p.text("holdfast(1), holdfast-connection(1), holdfast-node(1), holdfast-sentinel(1), holdfast-proxy(1)")
	return p.Bytes()
}

func (p *page) section(title string) { fmt.Fprintf(p, ".SH %s\n", title) }

// text writes the paragraphs of s to the page. Indented paragraphs, which are tables and examples,
// keep their line breaks.
func (p *page) text(s string) {
	for i, paragraph := range strings.Split(s, "\n\n") {
		if i > 0 {
			p.WriteString(".PP\n")
		}
		if strings.HasPrefix(paragraph, " ") {
			fmt.Fprintf(p, ".nf\n%s\n.fi\n", roff(paragraph))
		} else {
			fmt.Fprintln(p, roff(paragraph))
		}
	}
}

// item writes a term and its indented description.
func (p *page) item(term, meaning string) {
	fmt.Fprintf(p, ".TP\n\\fB%s\\fR\n%s\n", roff(term), roff(meaning))
}

// directives writes the DIRECTIVES section if command runs a component.
func (p *page) directives(command string) {
	if componentOf[command] == 0 {
		return
	}
	p.section("DIRECTIVES")
	for _, d := range directivesOf(command) {
		p.item(fmt.Sprintf("%s %q", flagOf(d, "NAME"), d.Default), d.Doc)
	}
}

// roffEscaper escapes the characters that man(7) would interpret as commands or typeset differently.
var roffEscaper = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`, "\n.", "\n\\&.")

func roff(s string) string { return roffEscaper.Replace(s) }
