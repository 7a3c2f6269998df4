//! The integration tests of this crate, linked as one binary.

mod answers;
mod beside_agents;
mod cluster;
mod connections;
mod decommission;
mod deploying_page;
mod dormant;
mod end_to_end;
mod heavy_calls;
mod insight;
mod kill_nine;
mod leaks;
mod many_clients;
mod mishaps;
mod moves;
mod recall;
mod repeats;
mod rest_edit;
mod round_trips;
mod scopes;
mod several_nodes;
mod tidy;
mod transfers;
mod upgrade;
mod usage;
mod walls;
