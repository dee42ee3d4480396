/// The handle of a node as a message by itself, between the client and its load.
#pragma once

#include "kommander/messages.hpp"

KOMMANDER_LOCAL_MESSAGE(1180, kommander::raft_actor)
